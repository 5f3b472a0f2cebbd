/** The defaults of a provider's settings, from its entry in the provider registry. */
export interface ProviderDefaults {
  name: string
  /** Requests per second in one account. Default: unlimited until the provider throttles. */
  callsPerSecond?: number
  /** Default: 900. */
  sweepIntervalSeconds?: number
}
