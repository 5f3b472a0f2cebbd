/** Classifies shell commands. An unrecognized command is listed, and never copied. */
import { maskText } from '../job-command.ts'

/** In order of precedence: a script has the first kind that any of its commands has. */
const kinds = ['publish', 'test', 'unknown', 'prepare', 'install', 'packages', 'irrelevant'] as const
export type Kind = (typeof kinds)[number]

const wrappers =
  /^(?:(?:\w+=(?:"[^"]*"|'[^']*'|\S*)|if|then|else|do|until|while|!|sudo|time|env|cross-env|xvfb-run|npx|uvx(?: --(?:python|with) \S+)*|bunx|(?:ba)?sh|@?php|(?:bundle|pnpm|npm) exec|(?:uv|poetry|pdm|pipenv|coverage) run|python[\d.]*)(?: +-[\w=-]+)* +)*(?:\.\/)?(?:(?:vendor\/|node_modules\/\.)?bin\/)?/
const taskRunner = String.raw`^(npm|pnpm|yarn|bun|deno|turbo|nx|lerna|make|just|task|hatch|mix|rails|rake|composer|artisan|console|(\S+/)?manage\.py|mvnw?|gradlew?)\b`
const task = (names: string): RegExp => new RegExp(String.raw`${taskRunner}.* (${names})(?=\s|$)`)

/** The first match decides. */
const patterns: [Kind, RegExp][] = [
  ['irrelevant', /^(echo|printf|cat|ls|pwd|which|printenv)\b[^>]*$|^\S+ (--?version|version|-V)$|^(go env|pip (list|freeze))$/],
  ['irrelevant', /^(cd|export|set|sleep|exit|true|fi|done|for|\[\[?|test(?= -))( |$)|^\w+=\S*$|^apt(-get)? (-\S+ )*update/],
  ['packages', /^apt(-get)? (-\S+ )*install /],
  ['install', /^(npm (ci|i|install)|(pnpm|yarn|bun|bundle|poetry|pdm|pipenv|composer) (i|install|sync)|uv sync|composer update)( |$)/],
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
    / (-x|--exclude-task) test\b|--collect-only|^go test -c |-DskipTests|-Dmaven\.test\.skip|\b(link-?check|check-?links)|:links\b/,
  ],
  ['test', /^(py\.?test|rspec|phpunit|pest|paratest|vitest|jest|mocha|ava|tap|tox|nox|gotestsum|unittest|ctest|bats|prove)( |$)|^rake$/],
  ['test', /^(go|cargo|dotnet|swift|playwright) (\+\S+ |hack )?(test|nextest|llvm-cov|tarpaulin)\b|^node .*(--test| test)\b/],
  ['test', /^(mvnw?|gradlew?) (.* )?(verify|package|install|build|check|\S*Test)( |$)|^make check$/],
  ['test', task(String.raw`(?!-|db:|build)([\w:-]*[:_-])?(tests?|r?spec|cov|cover(age|alls)?|e2e|jest|vitest|mocha)([:_.-][\w:-]+)?`)],
  [
    'prepare',
    task(String.raw`(db:|ecto\.|doctrine:|assets:)\S+|collectstatic|([\w-]+:)?(build|compile|generate|codegen|migrate|seed)(:\S+)?`),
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

/** Without variables, launchers such as `bundle exec`, and the `run` of a package manager. */
export const bare = (command: string): string => command.replace(wrappers, '').replace(/^(npm|pnpm|yarn|composer) run(-script)? /, '$1 ')

export const commandsOf = (script: string): string[] => split(script, /(?:>&|[^\n;&|()])+/g).map(bare)

export const kindOf = (script: string): Kind => {
  const found = commandsOf(script).map((command) => {
    const withoutEnvironment = command.replace(/ --env test\b/, '')
    return patterns.find(([, pattern]) => pattern.test(withoutEnvironment))?.[0] ?? 'unknown'
  })
  // A here-document hides the rest of its command, and quotes hide a substituted one.
  if (/<<|\$\(/.test(script)) found.push('unknown')
  return kinds.find((kind) => found.includes(kind)) ?? 'irrelevant'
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

const clients = { 'postgresql-client': /\b(psql|createdb|pg_isready) /, 'default-mysql-client': /\bmysql(admin)? -/, cmake: /\bcmake / }

export const clientsFor = (script: string): string[] => Object.entries(clients).flatMap(([name, use]) => (use.test(script) ? [name] : []))

/** The official images are based on Debian, which has most of the runner's packages under the same names. */
export const packagesIn = (script: string): string[] =>
  commandsOf(script)
    .flatMap((command) => /^apt.*? install ([^>]*)/.exec(command)?.[1]?.split(/\s+/) ?? [])
    .filter((word) => /^[a-z]/.test(word))
    .map((name) => name.replace(/^(postgresql-client)-\d+$/, '$1'))

/** A script as one short line, without passwords. */
export const summaryOf = (script: string): string =>
  script
    .replaceAll(/^\s*#.*\n/gm, '')
    .replaceAll(
      /(?<=:\/\/)[^\s/]+(?=@)|(?<=(?:password|pwd|secret|token)\w*=|--password |(?:mysql.* -p|redis-cli.* -a ))(?:"[^"]*"|'[^']*'|[^\s$]+)/gi,
      '***',
    )
    .replaceAll(/\s*\\\n\s*/g, ' ')
    .replaceAll(/\s*\n\s*/g, '; ')
    .replace(/(?<=^.{200}).+/, '...')
