/** Which user a Docker box's commands may run as. */

export const isRootUser = (user: string): boolean => /^(root|0*)(:|$)/.test(user)

/** Null if the text is a valid `NAME`, `UID` or `UID:GID`. */
export const userProblem = (user: string): string | null =>
  /^\w[\w.-]{0,31}(:\w[\w.-]{0,31})?$/.test(user)
    ? null
    : `user ${JSON.stringify(user)} must be NAME, UID or UID:GID, such as node or 1000:1000`

/**
 * A backend restricts its boxes' user through its images. Any other name could stand for root, so only an image that runs as root anyway
 * accepts another user. In direct mode the backend is the caller's own.
 */
export const mayRunAs = (user: string, imageUser: string, mode: 'direct' | 'coordinator'): boolean =>
  mode === 'direct' || isRootUser(imageUser) || user === imageUser
