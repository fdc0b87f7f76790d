/**
 * How long a healthy master may pause, judging by the size of its cluster (2.9). The longest pauses are garbage collections,
 * which grow with the heap.
 *
 * | agents | tasks | allowance |
 * | --- | --- | --- |
 * | 1,000 | 10,000 | 40 ms, so `peer-silence` decides |
 * | 10,000 | 100,000 | 400 ms, the default of `peer-silence` |
 * | 50,000 | 500,000 | 2 s |
 */

const TASKS_PER_MS = 500;
/** An agent's stream and indexes take about as much of the heap as ten tasks. */
const AGENTS_PER_MS = 50;
/** Half of the default lease, so that the masters still replace a hung leader well before etcd does. */
const MAX_ALLOWANCE_MS = 2_500;

export interface ClusterSize {
  readonly agents: number;
  readonly tasks: number;
}

export function pauseAllowanceMs({ agents, tasks }: ClusterSize): number {
  return Math.min(MAX_ALLOWANCE_MS, agents / AGENTS_PER_MS + tasks / TASKS_PER_MS);
}
