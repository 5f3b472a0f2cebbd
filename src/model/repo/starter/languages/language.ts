/** How a language states its version, installs its dependencies in its official image, and runs its tests. */
import type { Note } from '../notes.ts'

export interface Files {
  /** The text of a file; null if there is none. */
  read: (path: string) => string | null
  /** Without dependencies and hidden folders. */
  paths: readonly string[]
}

export const pathIn = (folder: string, path: string): string => (folder === '' ? path : `${folder}/${path}`)

/** A further command of the project that may run tests. */
export interface Suite {
  command: string
  /** Describes its tests, if the command does not. */
  tests?: string
  /** Matches any other command that runs them. */
  runBy?: RegExp
}

/** Which tests the project's usual command runs. */
export interface Reach {
  /** The only folders that its runner searches. */
  roots?: string[]
  /** The folders that its runner's settings exclude. */
  skipped?: string[]
  /** Matches other commands that run the same tests. */
  sameTests?: RegExp
}

export interface Tooling {
  /** The Debian packages that `setup` and `install` need. */
  packages?: string[]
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
  /** Commands that repeat the parts of the install which copy or build the repository's own code, before each test. */
  rebuild?: string[]
  /** Used unless the workflow prepares the database. */
  prepareDatabase?: string
  /** Runs the whole suite. Null if the project has no known entry. */
  test: string | null
  /** The scripts that `test` calls, if the manifest defines it. */
  script?: string
  /** Whether `test` also runs the tests of the project in this folder. */
  covers?: (folder: string) => boolean
  /** `test` calls whichever packages of a workspace have a test script, which may not be the main tests. */
  isGuess?: boolean
  reach?: Reach
  /** Starts the development server. */
  dev?: string
  env?: Record<string, string>
  others?: Suite[]
  notes?: Note[]
}

export interface Context {
  /** The scripts of the workflow's job. */
  scripts: string[]
  /** The inputs of its actions. */
  inputs: Record<string, string>
  image: string
  serviceImages: string[]
}

export interface Language {
  name: string
  manifests: string[]
  /** Matches a command of this language. */
  commands: RegExp
  /** Matches the path of a file that may have tests. */
  testFiles: RegExp
  /** Matches the text of such a file if it has tests, where the path does not tell. */
  testMark?: RegExp
  /** Its names in `.tool-versions`, `mise.toml` and a Dockerfile, as a pattern. */
  tool: string
  /** Files that pin a version. */
  pins: [string, RegExp][]
  /** The input of its set-up action. */
  input: string
  /** Files that list supported versions, with a global pattern. The latest match is used. */
  supported: [string, RegExp][]
  /** The version that the dependencies allow, for a project that states none. */
  allowedVersion?: (files: Files) => { version: string | undefined; source: string }
  image: (version: string | undefined, files: Files) => string
  /** Its image has no `make`. */
  lacksMake?: true
  /**
   * A reused box installs once, and would then test a copy of the project from that time. `folder` is the script's, in the repository.
   * @returns the install script in a form that copies nothing of the project, or null if it must run before each test
   */
  installOnce?: (files: Files, folder: string, script: string) => string | null
  tooling: (files: Files, context: Context) => Tooling
}

export const wholeFile = /^(?:v|ruby-|python-)?(\d[\d.]*|lts\/[a-z]+)/m
