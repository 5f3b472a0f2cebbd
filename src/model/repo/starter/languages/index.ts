/** The known languages. */
import { commandsOf } from '../commands.ts'
import { action } from '../notes.ts'
import { type Files, type Language, type Tooling, wholeFile } from './language.ts'
import { node } from './node.ts'
import { php } from './php.ts'
import { python } from './python.ts'

const rubyTooling = ({ read, paths }: Files): Tooling => {
  const has = (pattern: RegExp): boolean => paths.some((path) => pattern.test(path))
  const isRails = read('bin/rails') !== null && read('config/application.rb') !== null
  // Without such a task, "rake test" takes the folder for its target, and passes.
  const hasTask = /TestTask\.(new|create)(?![( ]+[:"'](?!test\b))|task[( ]+(:test\b|test:)/.test(read('Rakefile') ?? '')
  const hasTests = has(/^test\/.*(_test|(test|spec)_(?!helper)\w+)\.rb$/)
  const hasSpecs = read('.rspec') !== null || (has(/^spec\/.*_spec\.rb$/) && !/minitest/.test(read('spec/spec_helper.rb') ?? ''))
  const specSettings = ['.rspec', 'spec/spec_helper.rb', 'spec/rails_helper.rb'].map(read).join('\n')
  const suites = [
    ...(isRails && hasTests ? ['bin/rails test'] : []),
    ...(!isRails && hasTask && (hasTests || !hasSpecs) ? ['bundle exec rake test'] : []),
    ...(hasSpecs ? ['bundle exec rspec'] : []),
  ]
  return {
    install: 'bundle install',
    replacedBy: /^bundle\b/,
    files: ['Gemfile', 'Gemfile.lock'],
    ...(isRails && { prepareDatabase: 'bin/rails db:test:prepare' }),
    test: suites.join('\n') || null,
    reach: { skipped: /exclude[_-]pattern[ ="']+([\w/]+)/.exec(specSettings)?.slice(1) ?? [] },
    others: [
      ...(hasTests && hasSpecs && suites.length === 1 ? [{ tests: 'the tests in test/', command: 'bundle exec rake test' }] : []),
      ...(isRails && has(/^test\/system\/.*\.rb$/)
        ? [{ tests: 'the browser tests in test/system', command: 'bin/rails test:system', runBy: /test[:/](system|all)/ }]
        : []),
      ...(has(/^features\/.*\.feature$/)
        ? [{ tests: 'the Cucumber tests in features/', command: 'bundle exec cucumber', runBy: /cucumber/ }]
        : []),
    ],
  }
}

const goTooling = ({ read, paths }: Files): Tooling => {
  const modules = Array.from(read('go.work')?.matchAll(/^(?:use)?[ \t]+(\.[\w./-]*?)\/?[ \t]*(?:$|\/\/)/gm) ?? [], ([, folder]) => folder)
  const constraints = paths
    .filter((path) => path.endsWith('_test.go'))
    .map((path) => /^\/\/(?:go:| \+)build (.*)/m.exec(read(path) ?? '')?.[1])
  const tags = new Set(
    constraints.join(' ').match(/(?<![!\w.])(?!go1|linux|unix|darwin|windows|\w+bsd|amd64|arm64|cgo|race|ignore)[a-z]\w*/g),
  )
  return {
    install: 'go mod download',
    replacedBy: /^go mod download/,
    accepts: /^go install \w+\./,
    files: ['go.mod', 'go.sum', 'go.work'],
    test: `go test ${modules.map((folder) => `${folder}/...`).join(' ') || './...'}`,
    covers: (folder) => modules.includes(`./${folder}`),
    others: [...tags].map((tag) => ({
      tests: `the tests behind the build tag ${tag}`,
      command: `go test -tags ${tag} ./...`,
      runBy: new RegExp(`-tags.*\\b${tag}\\b`),
    })),
  }
}

/** Without a version, `go install` builds from the current module. */
const installsOwnGo = (command: string): boolean => /^go install( |$)/.test(command) && !command.includes('@')

const installsOwnRust = (command: string): boolean => /^cargo install .*--path[ =]/.test(command)

const unless =
  (copiesProject: (command: string) => boolean): NonNullable<Language['installOnce']> =>
  (_files, _folder, script) =>
    commandsOf(script).some(copiesProject) ? null : script

const rustTooling = ({ read }: Files): Tooling => {
  const members = /^members *=[^\]]*/m.exec(read('Cargo.toml') ?? '')?.[0] ?? ''
  return {
    install: `cargo fetch${read('Cargo.lock') === null ? '' : ' --locked'}`,
    replacedBy: /^cargo fetch/,
    accepts: /^cargo install \w/,
    files: ['Cargo.toml', 'Cargo.lock'],
    test: 'cargo test --workspace',
    reach: { sameTests: /^cargo (test|nextest run|llvm-cov|tarpaulin)\b(?!.*(feature|ignored|manifest-path))/ },
    covers: (folder) => [folder, folder.replace(/[^/]+$/, '*')].some((one) => members.includes(`"${one}"`)),
  }
}

const jvmLifecycle = /^(mvnw?|gradlew?)( (clean|test|check|build|package|verify|install))+$/

const gradleTooling = ({ read, paths }: Files): Tooling => {
  const withTasks = paths.filter(
    (path) => /\.gradle(\.kts)?$/.test(path) && /(register|task |creat).*\b(Test|JvmTestSuite)\b/.test(read(path) ?? ''),
  )
  return {
    install: './gradlew testClasses',
    files: ['gradlew', 'build.gradle', 'build.gradle.kts'],
    test: './gradlew test',
    ...(withTasks.length === 0 && { reach: { sameTests: jvmLifecycle } }),
    others: withTasks.map((path) => ({
      tests: `the further test tasks of ${path}`,
      command: './gradlew check',
      runBy: /^gradlew.* (check|build|\w+Test)\b/m,
    })),
  }
}

const javaTooling = (files: Files): Tooling => {
  const { read } = files
  const pom = read('pom.xml')
  if (pom === null) return gradleTooling(files)
  const hasFailsafe = files.paths.some((path) => path.endsWith('pom.xml') && read(path)?.includes('failsafe'))
  const hasWrapper = read('mvnw') !== null
  const maven = `${hasWrapper ? './mvnw' : 'mvn'} --batch-mode`
  return {
    install: `${maven} test-compile`,
    files: ['pom.xml'],
    test: `${maven} ${hasFailsafe ? 'verify' : 'test'}`,
    reach: { sameTests: jvmLifecycle },
    covers: (folder) => pom.includes(`<module>${folder.split('/')[0]}</module>`),
    // Older wrappers take the image's value for an argument. Its entry point would unset it, but a box skips that.
    ...(hasWrapper && { env: { MAVEN_CONFIG: '' } }),
  }
}

/** Ruby and Node.js are last, because projects in other languages use them for their documentation and assets. */
export const languages: Language[] = [
  {
    name: 'Go',
    manifests: ['go.mod', 'go.work'],
    commands: /(?<![\w./-])(go|gotestsum) /,
    testFiles: /_test\.go$/,
    tool: 'go|golang',
    pins: [
      ['.go-version', wholeFile],
      ['go.mod', /^toolchain go(\d+\.\d+)/m],
    ],
    input: 'go-version',
    supported: [],
    image: (version = 'latest') => `golang:${version}`,
    installOnce: unless(installsOwnGo),
    tooling: goTooling,
  },
  {
    name: 'Elixir',
    manifests: ['mix.exs'],
    commands: /\bmix /,
    testFiles: /_test\.exs$/,
    tool: 'elixir',
    pins: [],
    input: 'elixir-version',
    supported: [['mix.exs', /elixir: "(?:~> *)?(\d+\.\d+)\.\d/g]],
    image: (version = 'latest') => `elixir:${version}`,
    tooling: ({ read }) => ({
      setup: 'mix local.hex --force\nmix local.rebar --force',
      install: 'mix deps.get',
      replacedBy: /^mix deps\.get/,
      files: ['mix.exs', 'mix.lock'],
      test: 'mix test',
      covers: (folder) => folder.startsWith('apps/') && /apps_path/.test(read('mix.exs') ?? ''),
    }),
  },
  python,
  {
    name: 'Rust',
    manifests: ['Cargo.toml'],
    commands: /\bcargo /,
    testFiles: /\.rs$/,
    testMark: /#\[(\w+::)?test\b/,
    tool: 'rust',
    pins: [
      ['rust-toolchain.toml', /channel *= *"(\d[\d.]*)/],
      ['rust-toolchain', wholeFile],
    ],
    input: 'toolchain',
    supported: [],
    image: (version = '1') => `rust:${version}`,
    installOnce: unless(installsOwnRust),
    tooling: rustTooling,
  },
  php,
  {
    name: 'Java',
    manifests: ['pom.xml', 'gradlew'],
    commands: /\b(mvnw?|gradlew?) /,
    testFiles: /src\/\w*[tT]est\/.*\.(java|kt|groovy)$/,
    tool: 'java',
    pins: [['.java-version', wholeFile]],
    input: 'java-version',
    supported: [['pom.xml', /<(?:java\.version|maven\.compiler\.release)>(\d\d)/g]],
    image: (version = '21', { read }) =>
      `${read('pom.xml') === null ? 'eclipse-temurin:' : 'maven:3-eclipse-temurin-'}${Number.parseInt(version.replace(/^1\./, ''))}`,
    lacksMake: true,
    tooling: javaTooling,
  },
  {
    name: 'Ruby',
    manifests: ['Gemfile'],
    commands: /(?<![\w:.-]|run )(bundle|rails|rake|rspec)( |$)/m,
    testFiles: /(_(test|spec)|\/(test|spec)_\w+)\.rb$/,
    tool: 'ruby',
    pins: [
      ['.ruby-version', wholeFile],
      ['Gemfile', /^ruby ['"](\d[\d.]*)/m],
    ],
    input: 'ruby-version',
    supported: [['Gemfile.lock', /^ +ruby (\d[\d.]*)/gm]],
    image: (version = 'latest') => `ruby:${version}`,
    tooling: rubyTooling,
  },
  node,
]

/** For a repository without a known manifest, whose workflow may still have an image, services and tests. */
export const otherLanguage: Language = {
  name: 'this language',
  manifests: [],
  commands: /^/,
  testFiles: /^$/,
  tool: 'buildpack-deps',
  pins: [],
  input: '',
  supported: [],
  image: (version = 'stable') => `buildpack-deps:${version}`,
  tooling: () => ({
    install: '',
    files: [],
    test: null,
    notes: [
      action(
        'the root has no manifest of a known language, such as package.json, so check the image and the job, and add any install yourself',
      ),
    ],
  }),
}
