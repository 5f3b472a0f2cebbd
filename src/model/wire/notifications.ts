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
}

export type NotificationTestView = Pick<NotificationTargetView, 'name' | 'type' | 'error'>
