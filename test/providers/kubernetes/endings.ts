import { afterAll, describe } from 'vitest'
import { endsTruthfully, removeShell } from '../../leasing/endings.ts'
import { kubernetesWorld } from './support.ts'

export const endsTruthfullyInPod = (cluster) =>
  describe('how a command ends in a pod', () => {
    const before = { ...process.env }
    afterAll(() => {
      process.env = before
    })
    endsTruthfully(async () => {
      const ends = []
      const { settings, kubeconfig, proxy, base } = await kubernetesWorld(cluster(), {}, (end) => ends.push(end))
      const env = { KUBECONFIG: kubeconfig, KUBERNETES_SERVICE_HOST: '' }
      Object.assign(process.env, env)
      const kill = () => cluster().api('DELETE', `${base}/pods?gracePeriodSeconds=0`)
      return { provider: 'kubernetes', settings, env, cut: proxy.cut, stall: proxy.stall, kill, breakStart: removeShell, close: ends[0] }
    })
  })
