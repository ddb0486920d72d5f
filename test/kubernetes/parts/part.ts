import type { Kubernetes } from '../kubernetes.ts'
import type { Release } from '../release.ts'

/** What a part of `chart.outside.test.ts` works with. Its steps build on each other, since a new release costs time. */
export type Part = {
  readonly kubernetes: Kubernetes
  readonly release: Release
  /** Reports a step that has passed, with its time. */
  readonly passed: (step: string) => void
}
