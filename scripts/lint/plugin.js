/** The project's own lint rules. */
import { readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { whyForbidden } from './import-rules.ts'

/** Files that are older than the rule. Remove a file from the list when it complies; never add one. */
const exempt = new Set(readFileSync(join(import.meta.dirname, 'exempt.txt'), 'utf8').split('\n'))

const isStatement = (node) =>
  node.parent.type === 'ExpressionStatement' || (node.parent.type === 'ForStatement' && node.parent.test !== node)

/** No comma operators, and no assignments inside expressions. */
const oneStep = (context) => {
  if (exempt.has(relative(context.cwd, context.filename))) return {}
  return {
    SequenceExpression(node) {
      context.report({ node, message: 'Write each step of this comma expression as a statement.' })
    },
    AssignmentExpression(node) {
      if (!isStatement(node)) context.report({ node, message: 'Write this assignment as a statement.' })
    },
  }
}

const imports = (context) => {
  const check = (node) => {
    const specifier = node.source?.value
    const message = typeof specifier === 'string' && whyForbidden(relative(context.cwd, context.filename), specifier)
    if (message) context.report({ node, message })
  }
  return {
    ImportDeclaration: check,
    ExportNamedDeclaration: check,
    ExportAllDeclaration: check,
    ImportExpression: check,
    TSImportType: check,
  }
}

export default { meta: { name: 'leasehold' }, rules: { 'one-step': { create: oneStep }, imports: { create: imports } } }
