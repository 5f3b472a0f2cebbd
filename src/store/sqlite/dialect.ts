/** Where our SQLite differs from what Kysely assumes of one. */
import { ColumnNode, ReferenceNode, SqliteAdapter, SqliteQueryCompiler, ValueNode, type BinaryOperationNode } from 'kysely'

/** A statement is over when its call returns, so none has to queue for the connection: Kysely's queue wakes all who wait each time that one is done. */
export class UnqueuedAdapter extends SqliteAdapter {
  override get supportsMultipleConnections(): boolean {
    return true
  }
}

/**
 * Writes a state into the statement. Partial indexes are by state, and SQLite compiles a statement anew for every call when a parameter decides which of them it
 * may use.
 */
export class StateCompiler extends SqliteQueryCompiler {
  protected override visitBinaryOperation(node: BinaryOperationNode): void {
    const { leftOperand: left, rightOperand: right } = node
    const ofState = ReferenceNode.is(left) && ColumnNode.is(left.column) && left.column.column.name === 'state'
    const word = ofState && ValueNode.is(right) && typeof right.value === 'string' && /^[a-z-]+$/.test(right.value) ? right.value : null
    super.visitBinaryOperation(word === null ? node : { ...node, rightOperand: ValueNode.createImmediate(word) })
  }
}
