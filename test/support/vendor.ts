/** The vendors' schemas and recordings, which are not part of this repository. CONTRIBUTING.md gives their sources. */
import { join } from 'node:path'

export const vendorPath = (path) => join(process.env.LEASEHOLD_TEST_VENDOR ?? join(import.meta.dirname, '../../../shared/vendor'), path)
