/** A draft tests the current source in a reused box. A folder of this machine is the box, and its toolchains work offline. */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { readRepoFile } from '../../../src/leasing/repo/file.ts'
import { rowsOfTier } from '../../support/tiers.ts'
import { patience } from '../../support/until.ts'
import { sh } from '../boxes/checkout.ts'
import { localBox } from '../boxes/local.ts'
import { runnerAt, standInLease } from '../boxes/runner.ts'
import { sandbox } from '../run-cli.ts'

const workflow = (commands, more = {}) => ({
  '.github/workflows/ci.yml': JSON.stringify({ jobs: { test: { ...more, steps: commands.map((run) => ({ run })) } } }),
})

const python = {
  probe: '/usr/bin/python3 -c "import pytest, setuptools, wheel, ensurepip"',
  prepare: '/usr/bin/python3 -m venv --system-site-packages .',
}
const pythonFiles = {
  ...workflow(['pip install .', 'pytest']),
  'tests/test_answer.py': 'from shop import answer\ndef test_answer():\n    assert answer() == 42\n',
}

const debianJars = '/usr/share/maven-repo'
const debianPlugin = (name) => {
  const folder = `${debianJars}/org/apache/maven/plugins/maven-${name}-plugin`
  const version = existsSync(folder) && readdirSync(folder).find((one) => existsSync(`${folder}/${one}/maven-${name}-plugin-${one}.jar`))
  return `<plugin><artifactId>maven-${name}-plugin</artifactId><version>${version}</version></plugin>`
}

/** `prepare` runs in the box's home folder. The file with `6 * 7` is the source, and no test. */
const projects = {
  'pure Python': {
    ...python,
    files: {
      ...pythonFiles,
      'pyproject.toml': '[project]\nname = "shop"\nversion = "1"\n',
      'src/shop/__init__.py': 'def answer(): return 6 * 7\n',
    },
  },
  'JavaScript that its install builds': {
    probe: 'npm --version',
    files: {
      'package.json': JSON.stringify({ scripts: { prepare: 'npm run build', build: 'cp source.js built.js', test: 'node --test' } }),
      '.gitignore': 'built.js\n',
      'source.js': 'exports.answer = 6 * 7\n',
      'answer.test.js': "require('node:assert').equal(require('./built.js').answer, 42)\n",
    },
  },
  'Python with C': {
    ...python,
    probe: `${python.probe} && cc --version`,
    files: {
      ...pythonFiles,
      'setup.py':
        'from setuptools import *\nsetup(name="shop", packages=["shop"], package_dir={"": "src"}, ext_modules=[Extension("fast", ["src/fast.c"])])\n',
      'src/fast.c': 'int answer(void) { return 6 * 7; }\n',
      'src/shop/__init__.py': 'import ctypes, importlib.util\nanswer = ctypes.CDLL(importlib.util.find_spec("fast").origin).answer\n',
    },
  },
  Go: {
    probe: 'go version',
    files: {
      ...workflow(['go install example.test/shop', 'go test ./...']),
      'go.mod': 'module example.test/shop\ngo 1.19\n',
      'main.go': 'package main\nimport "fmt"\nfunc main() { fmt.Print(6 * 7) }\n',
      'main_test.go': `package main\nimport ("os/exec"; "testing")
func TestAnswer(t *testing.T) { if out, _ := exec.Command("shop").Output(); string(out) != "42" { t.Fail() } }\n`,
    },
  },
  Rust: {
    probe: 'cargo --version',
    files: {
      ...workflow(['cargo install shop --path .', 'cargo test']),
      'Cargo.toml': '[package]\nname = "shop"\nversion = "1.0.0"\nedition = "2021"\n',
      'src/main.rs': 'fn main() { print!("{}", 6 * 7) }\n',
      'tests/answer.rs': '#[test]\nfn answer() { assert_eq!(std::process::Command::new("shop").output().unwrap().stdout, b"42") }\n',
    },
  },
  Ruby: {
    probe: 'bundle --version && gem list -i rake',
    files: {
      Gemfile: 'gemspec\ngem "rake"\n',
      'shop.gemspec': 'Gem::Specification.new("shop", "1") { |s| s.summary = "A shop"; s.authors = ["Shop"] }\n',
      Rakefile: 'require "rake/testtask"\nRake::TestTask.new\n',
      'lib/shop.rb': 'ANSWER = 6 * 7\n',
      'test/test_shop.rb': 'require "shop"\nabort unless ANSWER == 42\n',
    },
  },
  PHP: {
    probe: 'composer --version',
    files: {
      // The install for this image needs no system packages.
      ...workflow(['composer install', 'composer test'], { container: 'composer:2' }),
      'composer.json': JSON.stringify({ autoload: { files: ['src/answer.php'] }, scripts: { test: 'php tests/AnswerTest.php' } }),
      'src/answer.php': '<?php function answer() { return 6 * 7; }\n',
      'tests/AnswerTest.php': '<?php require "vendor/autoload.php"; exit(answer() === 42 ? 0 : 1);\n',
    },
  },
  Elixir: {
    probe: 'mix --version',
    // Hex and Rebar are downloads, which a project without dependencies does not need.
    prepare: `mkdir bin; printf '#!/bin/sh\\ncase $1 in local.*) exit ;; esac\\nexec %s "$@"\\n' "$(command -v mix)" > bin/mix; chmod +x bin/mix`,
    files: {
      'mix.exs': 'defmodule Shop.MixProject do\n  use Mix.Project\n  def project, do: [app: :shop, version: "1.0.0"]\nend\n',
      'lib/shop.ex': 'defmodule Shop do\n  def answer, do: 6 * 7\nend\n',
      'test/test_helper.exs': 'ExUnit.start()\n',
      'test/shop_test.exs': 'defmodule ShopTest do\n  use ExUnit.Case\n  test "answer", do: assert(Shop.answer() == 42)\nend\n',
    },
  },
  Java: {
    probe: `mvn --version && cd ${debianJars} && ls junit/junit/4.x org/apache/maven/plugins/maven-surefire-plugin`,
    prepare: `mkdir .m2; echo '<settings><mirrors><mirror><id>debian</id><mirrorOf>*</mirrorOf><url>file://${debianJars}</url></mirror></mirrors></settings>' > .m2/settings.xml`,
    files: {
      'pom.xml': `<project><modelVersion>4.0.0</modelVersion><groupId>shop</groupId><artifactId>shop</artifactId><version>1</version>
        <properties><maven.compiler.source>11</maven.compiler.source><maven.compiler.target>11</maven.compiler.target></properties>
        <dependencies><dependency><groupId>junit</groupId><artifactId>junit</artifactId><version>4.x</version></dependency></dependencies>
        <build><plugins>${['resources', 'compiler', 'surefire'].map(debianPlugin).join('')}</plugins></build></project>`,
      'src/main/java/Shop.java': 'class Shop { static int answer() { return 6 * 7; } }\n',
      'src/test/java/ShopTest.java':
        'public class ShopTest { @org.junit.Test public void answer() { org.junit.Assert.assertEquals(42, Shop.answer()); } }\n',
    },
  },
}

const offlineAt = (home) => ({
  PATH: `${home}/bin:${process.env.PATH}`,
  HOME: home,
  PIP_NO_INDEX: '1',
  // pip reads this value as that of "build isolation".
  PIP_NO_BUILD_ISOLATION: '0',
  npm_config_offline: 'true',
  npm_config_audit: 'false',
  npm_config_update_notifier: 'false',
  GOPROXY: 'off',
  GOBIN: `${home}/bin`,
  RUSTUP_HOME: process.env.RUSTUP_HOME ?? `${process.env.HOME}/.rustup`,
  CARGO_INSTALL_ROOT: home,
  CARGO_NET_OFFLINE: 'true',
  COMPOSER_DISABLE_NETWORK: '1',
  MAVEN_OPTS: `-Duser.home=${home}`,
})

it.for(rowsOfTier(Object.keys(projects), 2))(
  'the draft for %s passes, and fails in the same box once the source is broken',
  { timeout: 120_000 * patience },
  async (name, { skip }) => {
    const { probe, prepare = ':', files } = projects[name]
    const place = sandbox('none')
    onTestFinished(() => place.remove())
    const [root, there, home] = ['repository', 'there', 'box-home'].map((folder) => join(place.root, folder))
    for (const folder of [there, home]) mkdirSync(folder)
    const env = offlineAt(home)
    skip(spawnSync('sh', ['-c', probe], { env }).status !== 0, `"${probe}" failed`)
    expect(spawnSync('sh', ['-ec', prepare], { cwd: home, env }).status).toBe(0)
    for (const [path, content] of Object.entries(files)) {
      mkdirSync(dirname(join(root, path)), { recursive: true })
      writeFileSync(join(root, path), content)
    }
    sh(root, 'git init -q')
    const { config, job } = JSON.parse((await place.run(['init', '--repo', '--provider', 'docker', '--json'])).out)
    const { defaults, jobs } = await readRepoFile(config)
    const runner = runnerAt(root, standInLease(), localBox(there, env))
    const variables = { ...defaults.env, ...jobs.get(job).env }
    const runJob = async () => {
      const { status, said } = await runner.run(`exec > ../output 2>&1 < /dev/null\n${String(jobs.get(job).run)}`, {
        install: defaults.install,
        variables,
      })
      return { status, hasInstalled: said.includes('installing dependencies'), output: sh(place.root, 'cat output') }
    }

    const first = await runJob()
    expect(first, first.output).toMatchObject({ status: 0, hasInstalled: true })
    const [path, source] = Object.entries(files).find(([, text]) => text.includes('6 * 7'))
    writeFileSync(join(root, path), source.replace('6 * 7', '6 * 70'))
    const second = await runJob()
    expect([second.status > 0, second.hasInstalled], second.output).toEqual([true, false])
  },
)
