/** The claims by which each CI platform identifies a job. */

export interface Platform {
  defaultIssuer: string
  /** Immutable ids. A rule must pin one of them. */
  repositoryId: string
  ownerId: string
  howToFindId: string
  repository: string
  run: { claim: string; segment: string }
  /** The claim that all jobs of a workflow run or pipeline share. */
  pipeline: string
  event: string
  /** Events that may run the code of a pull request. They match only a rule that names them. */
  optInEvents: RegExp
  /** Events that may work on a pull request, but whose token has the ref of the base or default branch. */
  baseRefEvents: readonly string[]
}

export const platforms = {
  github: {
    defaultIssuer: 'https://token.actions.githubusercontent.com',
    repositoryId: 'repository_id',
    ownerId: 'repository_owner_id',
    howToFindId: `"gh api repos/OWNER/REPO --jq '.id, .owner.id'" prints both`,
    repository: 'repository',
    run: { claim: 'run_id', segment: 'runs' },
    pipeline: 'run_id',
    event: 'event_name',
    optInEvents: /^pull_request/,
    baseRefEvents: ['pull_request_target', 'issue_comment', 'workflow_run', 'check_run', 'check_suite', 'status', 'repository_dispatch'],
  },
  gitlab: {
    defaultIssuer: 'https://gitlab.com',
    repositoryId: 'project_id',
    ownerId: 'namespace_id',
    howToFindId: 'a job has them in CI_PROJECT_ID and CI_PROJECT_NAMESPACE_ID, and Settings > General shows the id of a project or group',
    repository: 'project_path',
    run: { claim: 'job_id', segment: 'jobs' },
    pipeline: 'pipeline_id',
    event: 'pipeline_source',
    // A merge request can start a child pipeline, whose source is parent_pipeline.
    optInEvents: /^(?:merge_request_event|external_pull_request_event|parent_pipeline)$/,
    baseRefEvents: [],
  },
} satisfies Record<string, Platform>
