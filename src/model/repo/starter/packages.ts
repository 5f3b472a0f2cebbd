/** Finds the system packages that a workflow installs. The official images are based on Debian, and GitHub's runner on Ubuntu. */
import { commandsOf } from './commands.ts'

const clients = { 'postgresql-client': /\b(psql|createdb|pg_isready) /, 'default-mysql-client': /\bmysql(admin)? -/, cmake: /\bcmake / }

export const clientsFor = (script: string): string[] => Object.entries(clients).flatMap(([name, use]) => (use.test(script) ? [name] : []))

const sources =
  /add-apt-repository|apt-add-repository|apt-key|\/etc\/apt\/(sources|trusted)|\/keyrings\/|apt\.postgresql\.org|deb\.nodesource\.com|dpkg -i/

export const addsPackageSource = (script: string): boolean => sources.test(script)

const argumentsIn = (script: string): string[] =>
  commandsOf(script)
    .flatMap(
      (command) =>
        /^apt.*? install (.*?)(?: *\d?>.*)?$/
          .exec(command)?.[1]
          ?.replaceAll(/-o \S+/g, '')
          .split(/\s+/) ?? [],
    )
    .filter(Boolean)

/** Debian has most of the runner's packages under the same names. */
export const packagesIn = (script: string): string[] =>
  argumentsIn(script)
    .filter((word) => /^[a-z]/.test(word))
    .map((name) => name.replace(/^(postgresql-client)-\d+$/, '$1'))

export const installsPackages = (script: string): boolean => argumentsIn(script).length > 0

/** Whether the script names a package by a file or a variable, or takes one from another release. */
export const needsOtherSource = (script: string): boolean =>
  argumentsIn(script).some((word) => /^(-t$|--target-release|["'$])|\//.test(word))

/** The first install after each added package source. Its packages may exist only there, except PostgreSQL's client. */
export const installsFromAddedSources = <T extends { script: string }>(steps: T[]): T[] =>
  steps
    .flatMap((step, at) => (addsPackageSource(step.script) ? (steps.slice(at).find(({ script }) => installsPackages(script)) ?? []) : []))
    .filter(({ script }) => packagesIn(script).some((name) => !/^(postgresql-client|libpq-dev)$/.test(name)))
