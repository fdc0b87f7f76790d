/**
 * Restarts instances whose health checks keep failing, a few at a time. If all of them fail, the cause is usually elsewhere, and
 * they recover faster than new ones would start.
 *
 * For example, the database of four instances is down. One is restarted, and its replacement fails too. The other three keep running,
 * and are ready again when the database is. If instead all four hang, each replacement that becomes ready lets the next one go.
 */
import type { Service, State } from "../state.ts";
import { stopInstance } from "./instances.ts";

/** The share of a service's instances that may be restarting at one time. */
const RESTARTING_SHARE = 0.25;
/** A restart holds up the others for at most this long, because its replacement may need them to be restarted too. */
const RESTART_TIMEOUT_MS = 300_000;

export function restartUnhealthy(state: State, service: Service, isReplaceable: (index: number) => boolean): void {
  const { healthRestarts, record } = service;
  for (const [index, since] of healthRestarts) if (since + RESTART_TIMEOUT_MS <= state.now) healthRestarts.delete(index);
  const limit = Math.max(1, Math.floor(record.indexes.length * RESTARTING_SHARE));
  let isAnyHeld = false;
  for (const instance of service.instances.values()) {
    if (!instance.needsRestart) continue;
    const { index, runVersion } = instance.record;
    if (!isReplaceable(index)) continue;
    const needsTurn = record.proven.includes(runVersion) && !healthRestarts.has(index);
    if (needsTurn && healthRestarts.size >= limit) {
      isAnyHeld = true;
      continue;
    }
    if (needsTurn) healthRestarts.set(index, state.now);
    stopInstance(state, instance, "unhealthy");
  }
  if (isAnyHeld) state.deadlines.setEarlier(`service:${record.id}`, Math.min(...healthRestarts.values()) + RESTART_TIMEOUT_MS);
}
