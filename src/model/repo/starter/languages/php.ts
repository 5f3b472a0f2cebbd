/** PHP's official image has no Composer and few extensions, so the install adds them with the image's own helpers. */
import { shellWord } from '../../../../lib/shell-variables.ts'
import { listOf, type Mapping, mappingOf, textOf } from '../expressions.ts'
import { action, type Note } from '../notes.ts'
import { type Files, type Language, type Tooling, wholeFile } from './language.ts'
import { choosePhp, preferredPhp, supportedPhp } from './php-version.ts'
import { manifestOf, manifestScripts, testScript } from './scripts.ts'

/** In the image already, or needed only for coverage. */
const needless =
  /^(none|core|ctype|curl|date|dom|fileinfo|filter|hash|iconv|json|libxml|mbstring|mysqlnd|(zend.)?opcache|openssl|pcre|pdo|pdo_sqlite|phar|posix|random|readline|reflection|session|simplexml|sodium|spl|sqlite3?|standard|tokenizer|xml|xmlreader|xmlwriter|zlib|xdebug|pcov)$/

/** The extensions in PHP's sources, each with the Debian packages that its build needs. */
const bundled = new Map<string, string[]>([
  ...'bcmath calendar exif ftp gettext mysqli pcntl pdo_mysql shmop sockets sysvmsg sysvsem sysvshm'
    .split(' ')
    .map((name): [string, string[]] => [name, []]),
  ['bz2', ['libbz2-dev']],
  ['ffi', ['libffi-dev']],
  ['gd', ['libpng-dev', 'libjpeg-dev', 'libfreetype6-dev', 'libwebp-dev']],
  ['gmp', ['libgmp-dev']],
  ['intl', ['libicu-dev']],
  ['ldap', ['libldap2-dev']],
  ['pdo_pgsql', ['libpq-dev']],
  ['pgsql', ['libpq-dev']],
  ['soap', ['libxml2-dev']],
  ['tidy', ['libtidy-dev']],
  ['xsl', ['libxslt1-dev']],
  ['zip', ['libzip-dev']],
])

const fromPecl = new Map<string, string[]>([
  ['amqp', ['librabbitmq-dev']],
  ['apcu', []],
  ['igbinary', []],
  ['imagick', ['libmagickwand-dev']],
  ['memcached', ['libmemcached-dev', 'libssl-dev', 'zlib1g-dev']],
  ['mongodb', ['libssl-dev']],
  ['redis', []],
  ['yaml', ['libyaml-dev']],
])

/** GitHub's runner has these drivers, so a workflow need not name them. */
const drivers = [
  [/postg|pgvector|timescale/, 'pdo_pgsql'],
  [/mysql|mariadb/, 'pdo_mysql'],
  [/redis|valkey/, 'redis'],
] as const

/** What the project requires, then what each of its locked packages does. */
const requirementsOf = ({ read }: Files): Mapping[] => {
  const manifest = manifestOf(read('composer.json'))
  const lock = manifestOf(read('composer.lock'))
  const locked = [...listOf(lock['packages']), ...listOf(lock['packages-dev'])].map((one) => mappingOf(mappingOf(one)['require']))
  return [{ ...mappingOf(manifest['require']), ...mappingOf(manifest['require-dev']) }, ...locked]
}

const constraintsOf = (files: Files): string[] => requirementsOf(files).flatMap((one) => textOf(one['php']) || [])

const versionNotes = (files: Files, image: string): Note[] => {
  const constraints = constraintsOf(files)
  if (constraints.length > 0 && choosePhp(constraints) === undefined)
    return [action(`no known PHP release satisfies all of Composer's constraints; check that ${image} does, or set image`)]
  if (supportedPhp.includes(/^php:(\d+\.\d+)/.exec(image)?.[1] ?? '')) return []
  const cause = /^php:([57]|8\.0)/.test(image) ? 'apt-get fails in the images up to 8.0' : 'the 8.6 image has neither pecl nor mbstring'
  return [action(`the install may fail in ${image}, because ${cause}; set image to PHP 8.1 to ${preferredPhp}, or edit install.run`)]
}

const extensionsOf = (files: Files, input: string, serviceImages: string[]): string[] => {
  const required = requirementsOf(files).flatMap((one) => Object.keys(one).flatMap((name) => /^ext-(.+)/.exec(name)?.[1] ?? []))
  // In the workflow, a leading colon disables an extension, and a version may follow its name.
  const named = input.split(/[\s,]+/).flatMap((word) => /^(?:php-|ext-)?(pdo-\w+|[a-z]\w*)/i.exec(word)?.[1] ?? [])
  const implied = drivers.filter(([image]) => serviceImages.some((one) => image.test(one))).map(([, driver]) => driver)
  const names = [...required, ...named, ...implied].map((name) => name.toLowerCase().replace('-', '_'))
  const expanded = names.flatMap((name) => (name === 'mysql' ? ['mysqli', 'pdo_mysql'] : [name]))
  return [...new Set(expanded)].filter((name) => !needless.test(name)).toSorted()
}

/** The install runs again after a change to the lockfile, so each line skips what is there. */
const setupOf = (extensions: string[]): string => {
  const commandFor = (name: string): string => {
    if (fromPecl.has(name)) return `{ yes '' | pecl install ${name}; docker-php-ext-enable ${name}; }`
    const install = `docker-php-ext-install ${name}`
    return name === 'gd' ? `{ docker-php-ext-configure gd --with-freetype --with-jpeg --with-webp; ${install}; }` : install
  }
  return [
    ...extensions.map((name) => `php --ri ${name} >/dev/null || ${commandFor(name)}`),
    'echo memory_limit=-1 > "$PHP_INI_DIR/conf.d/memory.ini"',
    'command -v composer || { curl -fsSL -o /tmp/composer https://getcomposer.org/download/latest-2.x/composer.phar; install /tmp/composer /usr/local/bin; }',
  ].join('\n')
}

/** Composer links a package from a folder, unless its repository says `symlink: false`. */
const refreshCopies = ({ read }: Files): string[] => {
  const lock = manifestOf(read('composer.lock'))
  const packages = [...listOf(lock['packages']), ...listOf(lock['packages-dev'])].map(mappingOf)
  const copied = packages.filter((one) => mappingOf(one['transport-options'])['symlink'] === false)
  return copied.map((one) => `composer reinstall ${shellWord(textOf(one['name']))}`)
}

const tooling: Language['tooling'] = (files, { inputs, image, serviceImages }): Tooling => {
  const scripts = manifestScripts(files.read('composer.json'))
  const [required = {}] = requirementsOf(files)
  const runner = 'pestphp/pest' in required ? 'pest' : 'phpunit'
  const usual = files.paths.some((path) => /^phpunit\..*(xml|dist)$/.test(path)) ? `vendor/bin/${runner}` : null
  const { script, others, notes } = testScript(scripts, 'composer.json', 'composer')
  const common = {
    install: 'composer install',
    replacedBy: /^composer (install|update)/,
    rebuild: refreshCopies(files),
    files: ['composer.json', 'composer.lock'],
    test: script ? 'composer test' : usual,
    ...(scripts.has('dev') && { dev: 'composer run-script dev' }),
    script,
    others,
    // Composer disables plugins for root, and ends a script after five minutes.
    env: { COMPOSER_ALLOW_SUPERUSER: '1', COMPOSER_PROCESS_TIMEOUT: '0' },
  }
  const extensions = extensionsOf(files, inputs['extensions'] ?? '', serviceImages)
  // A container of the workflow brings its own PHP.
  if (!/^php:(?!.*alpine)/.test(image)) return { ...common, notes }
  const known = extensions.filter((name) => bundled.has(name) || fromPecl.has(name))
  const unknown = extensions.filter((name) => !known.includes(name))
  return {
    ...common,
    packages: ['git', 'unzip', ...known.flatMap((name) => bundled.get(name) ?? fromPecl.get(name) ?? [])],
    setup: setupOf(known),
    notes: [
      ...notes,
      ...versionNotes(files, image),
      ...unknown.map((name) => action(`the PHP extension ${name} is not installed; add it to install.run`)),
    ],
  }
}

export const php: Language = {
  name: 'PHP',
  manifests: ['composer.json'],
  commands: /(?<![\w.-])(php|phpunit|pest|composer)( |$)/m,
  testFiles: /Test\.php$|\.phpt$/,
  tool: 'php',
  pins: [['.php-version', wholeFile]],
  input: 'php-version',
  supported: [['composer.json', /"platform":[^}]*"php":\s*"(\d+\.\d+)/g]],
  allowedVersion: (files) => {
    const version = choosePhp(constraintsOf(files))
    return { version, source: files.read('composer.lock') === null ? 'composer.json' : 'composer.json, composer.lock' }
  },
  image: (version = '8') => `php:${version === '8' ? preferredPhp : version}`,
  tooling,
}
