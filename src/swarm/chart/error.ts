/** A chart cannot be fetched or rendered. It is reported at the release that names the chart. */
export class ChartError extends Error {
  readonly fix: string

  constructor(message: string, fix: string) {
    super(message)
    this.fix = fix
  }
}
