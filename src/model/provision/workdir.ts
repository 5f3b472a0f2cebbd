/** Which folders of an image can be a box's working folder. A sync deletes the files there that the work tree lacks. */

/** Refused with everything below them. */
const systemTrees =
  /^\/(\.leasehold(-guard)?|boot|dev|etc|proc|sys|(var\/)?run|(usr\/(local\/)?)?(s?bin|lib(32|64|x32|exec)?|include))(\/|$)/
/** Projects live below these, as in /usr/src/app. */
const systemFolders = /^\/(home|opt|root|tmp|usr(\/local)?(\/share)?|var(\/(cache|lib|log|spool|tmp))?)?$/

/** Null if the path is allowed. */
export const workdirProblem = (path: string): string | null => {
  const subject = `workdir ${JSON.stringify(path)}`
  if (systemTrees.test(path) || systemFolders.test(path))
    return `${subject} is a system folder; name the project's own folder, such as /app`
  if (!/^(\/[^/:\p{Cc}]+)+$/u.test(path) || /\/\.\.?(\/|$)/.test(path))
    return `${subject} must be an absolute path in the box without ".", ".." or ":", such as /app`
  return null
}
