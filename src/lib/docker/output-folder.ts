/**
 * Where a Docker box stores the output of a detached command: on the guard's volume, which outlasts the container. The name sorts after
 * the guard's own files, so a reader of the volume's archive can stop before the output.
 */
export const outputFolder = '/.leasehold-guard/tmp'
