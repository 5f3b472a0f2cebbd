/** Classifies shell commands. An unrecognized command is listed, and never copied. */
import { maskText } from '../job-command.ts'

/** In order of precedence: a script has the first kind that any of its commands has. */
const kinds = ['publish', 'test', 'unknown', 'prepare', 'install', 'packages', 'irrelevant'] as const
export type Kind = (typeof kinds)[number]

const wrappers =
  /^(?:(?:\w+=(?:"[^"]*"|'[^']*'|\S*)|if|then|else|do|until|while|!|sudo|time|env|cross-env|xvfb-run|npx|uvx(?: --(?:python|with) \S+)*|bunx|(?:ba)?sh|@?php|(?:bundle|pnpm|npm) exec|(?:uv|poetry|pdm|pipenv|coverage) run|python[\d.]*)(?: +-[\w-]+(?:=\S*)?)* +)*(?:\.\/)?(?:(?:vendor\/|node_modules\/\.)?bin\/)?/
const taskRunner = String.raw`^(npm|pnpm|yarn|bun|deno|turbo|nx|lerna|make|just|task|hatch|mix|rails|rake|composer|artisan|console|(\S+/)?manage\.py|mvnw?|gradlew?)\b`
const task = (names: string): RegExp => new RegExp(String.raw`${taskRunner}.* (${names})(?=\s|$)`)

/** The first match decides. */
const patterns: [Kind, RegExp][] = [
  ['irrelevant', /^(echo|printf|cat|ls|pwd|which|printenv)\b[^>]*$|^\S+ (--?version|version|-V)$|^(go env|pip (list|freeze))$/],
  ['irrelevant', /^(cd|export|set|sleep|exit|true|fi|done|for|\[\[?|test(?= -))( |$)|^\w+=\S*$|^apt(-get)? (-\S+ )*update/],
  ['packages', /^apt(-get)? (-\S+ )*install /],
  ['install', /^(npm (ci|i|install)|(pnpm|yarn|bun|bundle|poetry|pdm|pipenv|composer) (i|install|sync)|uv sync|composer update)( |$)/],
  ['install', /^((pnpm|yarn|bun) )?playwright install/],
  ['install', /^((uv )?pip3? install|go (mod download|install)|cargo (fetch|install)|mix deps\.get)( |$)|^(yarn|bundle)( +--\S+)*$/],
  [
    'publish',
    /(?<![\w/=-]|(migrate|db|drizzle-kit)[ :]|vendor:)(publish|deploy|release|push|upload)|^gh-pages |semantic-release|goreleaser|[/_-](publish|deploy|push)\b|Publish|\bjib\b/,
  ],
  [
    'irrelevant',
    /^(eslint|prettier|xo|standard|rubocop|ruff|flake8|black|isort|mypy|pylint|golangci-lint|gofmt|phpstan|phpcs|codecov)( |$)/,
  ],
  ['irrelevant', /^(cargo (\+\S+ )?(clippy|fmt|check|doc|test.* --no-run)|go vet|mix (format|credo|local\.\w+)|corepack enable)\b/],
  ['irrelevant', /^tox (run )?-e (docs|lint|mypy|typing|style)$/],
  [
    'unknown',
    / (-x|--exclude-task) test\b|--collect-only|^go test -c |-DskipTests|-Dmaven\.test\.skip|\b(link-?check|check-?links)|:links\b|^\S*shellcheck/,
  ],
  ['test', /^(py\.?test|rspec|phpunit|pest|paratest|vitest|jest|mocha|ava|tap|tox|nox|gotestsum|unittest|ctest|bats|prove)( |$)|^rake$/],
  ['test', /^(go|cargo|dotnet|swift|playwright) (\+\S+ |hack )?(test|nextest|llvm-cov|tarpaulin)\b|^node .*(--test| test)\b/],
  ['test', /^(mvnw?|gradlew?) (.* )?(verify|package|install|build|check|\S*Test)( |$)|^make check$/],
  ['test', task(String.raw`(?!-|db:|build)([\w:-]*[:_-])?(tests?|r?spec|cov|cover(age|alls)?|e2e|jest|vitest|mocha)([:_.-][\w:-]+)?`)],
  [
    'prepare',
    task(
      String.raw`(db:|ecto\.|doctrine:|assets:)\S+|collectstatic|([\w-]+:)?(pre|post)?(build|compile|generate|codegen|migrate|seed)(:\S+)?`,
    ),
  ],
  [
    'prepare',
    /^(cp|tee|touch|mkdir|chmod|echo|printf|psql|createdb|pg_isready|mysql|mysqladmin|alembic|prisma|drizzle-kit|knex|cmake|configure)( |$)/,
  ],
  ['prepare', /^(go generate|openssl (gen|req|rand)|ssh-keygen)|^make( -j\S*)?$|^"[^"]*copy\('\.env/],
  ['irrelevant', new RegExp(String.raw`${taskRunner} (lint|format|fmt|typecheck|audit|validate)(:\S+)?( -\S+)*$`)],
  ['test', /^(?!\S*(setup|prepare|install))(\S*[/_-]|run)?tests?([/_.-]\S*)?( |$)/],
]

/** Splits outside quotes, and drops comments. */
const split = (script: string, parts: RegExp): string[] => {
  const joined = script.replaceAll(/ *\\\n\s*/g, ' ')
  const masked = maskText(joined.replaceAll(/\$\{\{.*?\}\}/g, (expression) => '_'.repeat(expression.length)))
  return Array.from(masked.matchAll(parts), (part) => joined.slice(part.index, part.index + part[0].trimEnd().length).trim()).filter(
    Boolean,
  )
}

/** Without variables, launchers such as `bundle exec`, and the `run` of a package manager, unless that would turn a script into an install. */
export const bare = (command: string): string =>
  command.replace(wrappers, '').replace(/^(npm|pnpm|yarn|composer) run(-script)? (?!(ci|i|install)( |$))/, '$1 ')

export const variablesBefore = (command: string): string[] => wrappers.exec(command)?.[0].match(/(?<![\w-])\w+=\S*/g) ?? []

export const rawCommandsOf = (script: string): string[] => split(script, /(?:>&|[^\n;&|()])+/g)

export const commandsOf = (script: string): string[] => rawCommandsOf(script).map(bare)

export const kindOf = (script: string): Kind => {
  const found = commandsOf(script).map((command) => {
    const withoutEnvironment = command.replace(/ --env test\b/, '')
    return patterns.find(([, pattern]) => pattern.test(withoutEnvironment))?.[0] ?? 'unknown'
  })
  // A here-document hides the rest of its command, and quotes hide a substituted one.
  if (/<<|\$\(/.test(script)) found.push('unknown')
  return kinds.find((kind) => found.includes(kind)) ?? 'irrelevant'
}

/** Unrecognized commands that are not copied, but run no tests either: utilities, static checks, builds and reports. */
const withoutTests = [
  /^(df|du|free|nproc|lscpu|uname|whoami|id|date|ps|env|tree|find|grep|sed|awk|cut|sort|head|tail|wc|tr|jq|diff|cmp|mv|rm|ln|chown|tar|zip|unzip|gzip|curl|wget|rsync|scp|aws|gsutil|git|gh|kill|nc|cat|read|seq|break|false|source|\.|unset|shopt|ulimit|sysctl|systemctl|service|locale-gen|apt\S*|add-apt-repository|dpkg|gpg|lsb_release|brew|choco|rustup|corepack|gem|pipx?3?|venv|redis-cli|mongosh|sqlite3|(postgres )?(createuser|createdb|psql))( |$)/,
  /^(tsc|vue-tsc|tsup|esbuild|rollup|webpack|vite|next|nuxi?t?|astro|biome|knip|rimraf|del|pyright|ty|bandit|pre-commit|brakeman|standardrb|pint|psalm|rector|php-cs-fixer|staticcheck|govulncheck|goveralls|coveralls|coverage|twine|sphinx-build|mkdocs|tsd|attw|publint|husky|typos|rtlcss|swagger|phpcbf)( |$)/,
  /^(xargs (-\S+ )*)?\S*(lint|shellcheck|shfmt)|^xargs .*php -l/,
  /^(docker(?!.* (run|exec|up .*--(exit-code|abort)\S*) )|docker run .*(-d|--detach) |go (build|mod|tool|fmt|list|get|env)|cargo (build|audit|deny)|(npm|pnpm|yarn|bun|bundle|poetry|uv|composer) (config|set|cache|store|ls|list|add|remove|require|link|pack|rebuild|dedupe|outdated|lock|check|python|venv|self|env|dump-?autoload|start)\b)/,
  /^(\S*manage\.py|artisan|console) (?!\S*(test|dusk|behave))|^(mvnw?|gradlew?) .*(-x test|[sS]kip)/,
  /^(\S+ ){0,2}\S*(lint|format|fmt|prettier|style|type-?check|check[:-]types|spell|licen[sc]e|audit|links?\b|docs?\b|clean|setup|install|prepare|wait|build|compile|generate|migrat|seed|serve|download|report|version|i18n|locale|translat)\S*( -\S+)*$/i,
  /^([^a-zA-Z./$"']|[A-Z_]+$|\$?$|(case|esac|function)\b)/,
]

/** Exceptions to `withoutTests`: these utilities start another program, and these names combine a preparation with tests. */
const startsTests =
  /^(pipx run|go tool) (\S+ )*(tox|nox|pytest|gotestsum|ginkgo)( |$)|^(source|\.) \S*tests?\.(ba)?sh\b|^find .* -exec (ba)?sh |and[_-]tests?\b/

/** Whether one command runs tests, even if it also publishes. */
export const runsTests = (command: string): boolean => {
  const kind = kindOf(command)
  return kind === 'test' || (kind === 'publish' && /^(make|mvnw?|gradlew?) (.* )?(tests?|verify|check)( |$)/.test(command))
}

/** Whether one command runs tests, or is unrecognized and so may. */
export const mayRunTests = (command: string): boolean => {
  const substitutions = /\$\(([^()]*)\)/g
  const substituted = Array.from(command.matchAll(substitutions), ([, script = '']) => commandsOf(script)).flat()
  const hasNoTests = (one: string): boolean => !startsTests.test(one) && withoutTests.some((pattern) => pattern.test(one))
  return [command.replaceAll(substitutions, '_'), ...substituted].some(
    (one) => runsTests(one) || (kindOf(one) === 'unknown' && !hasNoTests(one)),
  )
}

const hasState = /(^|[;&|])\s*((cd|pushd|export|unset|set|source|\.|if|for|while|until|case|trap|exit)\s|\w+=\S*\s*$)|[(){}]|[|&]\s*$/m

/** The commands of a script, or the whole script if they depend on each other through the shell. */
export const independentParts = (script: string): string[] => {
  if (script.includes('<<') || hasState.test(maskText(script.replaceAll(/\$\{+.*?\}+/g, '_')))) return [script]
  return split(script, /.+/g).flatMap((line) => (/\|\||;/.test(line) ? [line] : split(line, /(?:(?<!&)&(?!&)|[^&])+/g)))
}

/** Names a program or variable of GitHub's runner that a box lacks. */
export const runnerNeed = (script: string): string | undefined =>
  /(?<![\w./:-])(sudo|docker(-compose)?|systemctl|nc|gh|xvfb-run|nextest|gotestsum|golangci-lint|(GITHUB|RUNNER)_\w+)(?![\w./-])/.exec(
    script,
  )?.[0]

/** A script as one short line, without passwords. */
export const summaryOf = (script: string): string =>
  script
    .replaceAll(/^\s*#.*\n/gm, '')
    .replaceAll(
      /(?<=:\/\/)[^\s/]+(?=@)|(?<=\b(?:Bearer|Basic) )[\w.~+/=-]+|(?<=(?:password|pwd|secret|token)\w*=|--password |(?:mysql.* -p|redis-cli.* -a |curl.* (?:-u|--user) ))(?:"[^"]*"|'[^']*'|[^\s$]+)/gi,
      '***',
    )
    .replaceAll(/\s*\\\n\s*/g, ' ')
    .replaceAll(/\s*\n\s*/g, '; ')
    .replace(/(?<=^.{200}).+/, '...')
