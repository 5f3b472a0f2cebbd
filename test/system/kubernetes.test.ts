/** Every test that needs Kubernetes, in one file so that one cluster serves them all. */
import { afterAll, beforeAll, describe } from 'vitest'
import { installsChart } from '../deploy/chart.ts'
import { runsCommands, worksInPodFromCode } from '../providers/kubernetes/commands.ts'
import { followsGuide, meetsCompanyRules } from '../providers/kubernetes/company.ts'
import { conforms } from '../providers/kubernetes/conformance.ts'
import { endsTruthfullyInPod } from '../providers/kubernetes/endings.ts'
import { deletesUnstartedPods, keepsClaims } from '../providers/kubernetes/keeping.ts'
import { hasOutcomes } from '../providers/kubernetes/outcomes.ts'
import { followsOutsideChanges } from '../providers/kubernetes/outside.ts'
import { explainsTrouble } from '../providers/kubernetes/trouble.ts'
import { buildDeadlineMs, imageArchives } from '../support/deploy/suite.ts'
import { kubernetesSuite, startCluster } from '../support/kubernetes/cluster.ts'
import { tier } from '../support/tiers.ts'
import { buildToolsImage, otherTools } from '../support/tools-images.ts'

kubernetesSuite('on a real cluster', () => {
  let cluster
  beforeAll(
    async () =>
      void (cluster = await startCluster(tier === 'release' ? [...(await imageArchives()), ...otherTools.map(buildToolsImage)] : [])),
    buildDeadlineMs + 240_000,
  )
  afterAll(() => cluster?.stop())

  describe.runIf(tier === 'merge')('conformance', () => {
    conforms(() => cluster)
  })
  describe.runIf(tier === 'merge')('outcomes', () => {
    hasOutcomes(() => cluster)
  })
  describe.runIf(tier === 'merge')('company rules', () => {
    meetsCompanyRules(() => cluster)
  })
  describe.runIf(tier === 'merge')('signs', () => {
    keepsClaims(() => cluster)
    deletesUnstartedPods(() => cluster)
  })
  describe.runIf(tier === 'release')('commands', () => {
    followsGuide(() => cluster)
    runsCommands(() => cluster)
    worksInPodFromCode(() => cluster)
    endsTruthfullyInPod(() => cluster)
  })
  describe.runIf(tier === 'release')('pods that wait or die', () => {
    explainsTrouble(() => cluster)
  })
  describe.runIf(tier === 'release')('changes outside Leasehold', () => {
    followsOutsideChanges(() => cluster)
  })
  describe.runIf(tier === 'release')('Helm chart', () => {
    installsChart(() => cluster)
  })
})
