/** Notification targets, without their addresses. */

export interface NotificationTargetView {
  name: string
  type: 'webhook' | 'slack' | 'sentry'
  events: string[]
  projects: string[] | null
  /** Consecutive failures for the oldest undelivered event. */
  failures: number
  error: string | null
  deliveredAt: string | null
  retryAt: string | null
  /** The events that the receiver refused permanently, with the time and reason of the latest; null: none. */
  setAside: { count: number; at: string; error: string } | null
}

export interface NotificationTroubleView {
  target: string
  /** `stuck`: deliveries keep failing. `refused`: an event was set aside in the last 24 hours. */
  state: 'stuck' | 'refused'
  message: string
}

export type NotificationTestView = Pick<NotificationTargetView, 'name' | 'type' | 'error'>
