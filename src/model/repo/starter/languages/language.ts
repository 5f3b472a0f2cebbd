/** How a language states its version, installs its dependencies in its official image, and runs its tests. */

export interface Files {
  /** The text of a file; null if there is none. */
  read: (path: string) => string | null
  /** Without dependencies and hidden folders. */
  paths: readonly string[]
}

export interface Tooling {
  /** Installs the package manager. */
  setup?: string
  install: string
  /** Matches a workflow's command that replaces `install`. */
  replacedBy?: RegExp
  /** Matches its other install commands that work in this image. */
  accepts?: RegExp
  /** Installs the test runner, which the dependencies may lack. */
  runner?: string
  /** Those of them that exist decide when the install runs again. */
  files: string[]
  /** Used unless the workflow prepares the database. */
  prepareDatabase?: string
  /** Runs the whole suite. Null if the project has no known entry. */
  test: string | null
  /** The scripts that `test` calls, if the manifest defines it. */
  script?: string
  /** Whether `test` also runs the tests of the project in this folder. */
  covers?: (folder: string) => boolean
  env?: Record<string, string>
  /** Tests that `test` leaves out. */
  omitted?: string[]
  gap?: string
}

export interface Language {
  name: string
  manifests: string[]
  /** Matches a command of this language. */
  commands: RegExp
  /** Matches the path of a file that may have tests. */
  testFiles: RegExp
  /** Its names in `.tool-versions`, `mise.toml` and a Dockerfile, as a pattern. */
  tool: string
  /** Files that pin a version. */
  pins: [string, RegExp][]
  /** The input of its set-up action. */
  input: string
  /** Files that list supported versions, with a global pattern. The latest match is used. */
  supported: [string, RegExp][]
  image: (version: string | undefined, files: Files) => string
  /** Its image has no `make`. */
  lacksMake?: true
  /** @param workflow the scripts of the workflow's job, and the inputs of its actions */
  tooling: (files: Files, workflow: { scripts: string[]; inputs: Record<string, string> }) => Tooling
}

export const wholeFile = /^(?:v|ruby-|python-)?(\d[\d.]*|lts\/[a-z]+)/m
