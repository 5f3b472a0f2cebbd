/** Matched against `FILE: TEXT`. */
export const otherSubjects = [
  // Followed in test/rehearsal
  /^cli\/backend-test/,
  // Swarm and runners
  /^(cli|model)\/(prune|runners)|leasehold swarm /,
  // Sweeps, with their plans and findings
  /^\S*(sweep|plan|approve|finding|review|live-read|project-scope)/,
  // Setting up and administering an installation
  /^\S*(serve|settings|repo\/|init|login-file|installation|restore|audit|hosts|project|limit-gaps|simulate|session)/,
  /^cli\/(login|doctor|fleet|freeze)\.ts|^model\/cost|leasehold (serve|backend (add|list)|fleet|admin (installation|hosts|audit))/,
  /^engine\/explain\/records|a change to its fleet|leasehold plans/,
  // Changes outside Leasehold, whose advice the `outside` tests follow
  /^model\/leaving\.ts|--new-account|leasehold backend remove|lost-backstops|shows each next step/,
  // No suggestions
  /^(cli\/support\/advice|model\/explain\/next-step)|leasehold guard:|a "leasehold run" on|cleanup" leaves it/,
  // Help and syntax, which are printed before any lease is known
  /^cli\/(commands|completion|cp|support\/(completion-scripts|habits|options)|leasing\/run-options)\.ts|--help/,
]

/** By reason: a part of each message that no situation prints. */
export const exemptions = {
  'needs a cloud machine with SSH': ['box/login.ts: ; release the lease', 'box/setup.ts: the setup script'],
  'is run by test/cli/hetzner.test.ts': ['" once it has expired'],
  'is run by test/library/returns.test.ts': ['box/tree/abandoned.ts: End it with', 'count as unsaved until you repeat'],
  'is run by test/modes/rules.test.ts': ['if a hold keeps its box, first run'],
  'is printed in test/modes/repair.test.ts': ['It keeps its files, so retry'],
  'is printed in test/modes/staying.test.ts': ['shows its output, and', 'Read it with', 'no hold was added'],
  'needs a failed deletion beside a box that waits': ['for each of these leases'],
  'is run by test/modes/develop.test.ts': ['leasing/run/watch.ts: Run'],
  'needs a wait of 30 seconds or more in real time': [
    'any remaining resources are being deleted',
    'Deletion continues in the background; check with',
    'Its retries are exhausted',
  ],
  'needs a race with an operator, or a crash of the cleanup process': ['but its deletion will not be retried', 'automatic cleanup failed'],
  'is a fallback for records that disagree': ['wait for the deletion:', 'look for it now:'],
  "is about a resource of a sweep's finding": [
    'keep the machine and postpone its backstop',
    'or abandon the deletion',
    'of unverified ownership',
  ],
  'is run by test/cli/discard.test.ts': ['approve the deletion without those tags', 'shows how to delete it'],
  'is printed in test/cli/direct-leases.test.ts': ['give the command more time'],
  'needs leases of both modes on one computer': ['leasehold machines --url URL', 'leasehold machines --direct'],
}
