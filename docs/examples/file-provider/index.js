/** Every command loads this file, so it imports the provider only when that is needed. @type {import('leasehold/provider').ProviderPackage} */
export default {
  contractVersion: 1,
  name: 'file',
  load: async () => (await import('./provider.js')).createFileProvider(),
}
