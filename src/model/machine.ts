/** Which machine a lease may ask for, and where each attempt tries to create it. */

/** A missing field means the backend's default. */
export interface MachineSpec {
  type?: string
  image?: string
  region?: string
  diskGB?: number
  spot?: boolean
}

/** What a backend offers. A missing field means that the option is not supported. */
export interface MachineChoices {
  /** The types and images that every user may choose. Admins may choose any. */
  types?: readonly string[]
  images?: readonly string[]
  /** The largest disk that every user may choose. */
  maxDiskGB?: number
  spot?: true
}

/** One candidate for a create attempt. */
export interface Placement {
  location: string
  /** The provider's own details, such as a type and a zone. They are shown to users. */
  choice: Record<string, string>
}
