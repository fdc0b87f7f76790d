/**
 * The fields that Marathon lacks inside `upgradeStrategy` and `unreachableStrategy`. They are nested because releases 0.2.0 and 0.3.0
 * restart a service whose unknown top-level fields change.
 */
import { sameContent } from "../../../util/base/same-content.ts";
import type { App } from "./app.ts";

type Strategies = Pick<App, "upgradeStrategy" | "unreachableStrategy">;

/** The setting that keeps an instance on a silent host from being replaced early. */
export type SilenceHold = "disabled" | "delay" | "declined" | "capacity";

export function silenceHoldOf({ upgradeStrategy, unreachableStrategy }: Strategies): SilenceHold | undefined {
  if (unreachableStrategy === "disabled") return "disabled";
  const { inactiveAfterSeconds, replaceWhenSilent } = unreachableStrategy;
  if (inactiveAfterSeconds > 0) return "delay";
  if (replaceWhenSilent !== undefined) return replaceWhenSilent ? undefined : "declined";
  // Marathon's files use this fraction for singletons. A strategy in counts concerns only updates.
  return upgradeStrategy.maximumOverCapacity === 0 && upgradeStrategy.maxSurge === undefined ? "capacity" : undefined;
}

export function marathonStrategies({ upgradeStrategy: { minimumHealthCapacity, maximumOverCapacity }, unreachableStrategy }: Strategies): Strategies {
  const upgradeStrategy = { minimumHealthCapacity, maximumOverCapacity };
  if (unreachableStrategy === "disabled") return { upgradeStrategy, unreachableStrategy };
  const { inactiveAfterSeconds, expungeAfterSeconds } = unreachableStrategy;
  return { upgradeStrategy, unreachableStrategy: { inactiveAfterSeconds, expungeAfterSeconds } };
}

/** A strategy that a client sends back as `/v2` showed it keeps the fields that the client has not seen. */
export function withUnseenStrategies(app: App, current: App): App {
  const shown = marathonStrategies(current);
  const restored = <Name extends keyof Strategies>(name: Name): Strategies[Name] => (sameContent(app[name], shown[name]) ? current[name] : app[name]);
  return { ...app, upgradeStrategy: restored("upgradeStrategy"), unreachableStrategy: restored("unreachableStrategy") };
}
