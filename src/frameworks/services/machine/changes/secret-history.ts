/**
 * When each secret changed, and which instances were launched with another value.
 *
 * A secret's history has the digests of its last few values. An instance has the value that was current at its launch. If a secret is
 * A from 9:00, B from 10:00 and A again from 11:00, only the instances that were launched between 10:00 and 11:00 are outdated.
 * An instance that is older than the whole history counts as outdated.
 *
 * Releases up to 0.3.0 change and remove secrets without their history. A history that does not end with the stored value is dropped.
 */
import { hash } from "node:crypto";
import type { Steps } from "../../../common/steps.ts";
import type { App } from "../../definitions/app.ts";
import { keys, secretName } from "../records.ts";
import type { State } from "../state.ts";

export interface SecretHistory {
  readonly principal: string;
  readonly name: string;
  /** Oldest first. */
  readonly values: readonly { readonly digest: string; readonly since: number }[];
}

const MAX_VALUES = 3;

export function recordSecretChange(state: State, principal: string, name: string, value: Uint8Array): void {
  const key = keys.secretHistory(principal, name);
  const earlier = state.secretHistories.get(key)?.values ?? [];
  const history = { principal, name, values: [...earlier, { digest: digestOf(value), since: state.now }].slice(-MAX_VALUES) };
  state.secretHistories.set(key, history);
  // A weak password could be guessed from its digest.
  state.put(principal, key, history, { secret: true });
}

export function deleteSecretHistory(state: State, principal: string, name: string): void {
  const key = keys.secretHistory(principal, name);
  if (state.secretHistories.delete(key)) state.delete(key);
}

/** Returns its owner, or undefined if it is out of date. */
export function loadSecretHistory(state: State, history: SecretHistory): string | undefined {
  const { principal, name, values } = history;
  const value = state.secrets.get(principal)?.get(name);
  if (value === undefined || digestOf(value) !== values.at(-1)?.digest) return undefined;
  state.secretHistories.set(keys.secretHistory(principal, name), history);
  return principal;
}

/** Returns undefined if an earlier release stored the value. */
export function secretChangedAt(state: State, principal: string, name: string): number | undefined {
  return state.secretHistories.get(keys.secretHistory(principal, name))?.values.at(-1)?.since;
}

/** Returns the ids of the services that have an outdated instance, by the name of the secret. */
export function* findOutdatedServices(state: State, principal: string): Steps<Map<string, Set<string>>> {
  const outdated = new Map<string, Set<string>>();
  for (const { record: service, instances } of state.services.values()) {
    if (service.owner.principal !== principal) continue;
    for (const { app, record } of instances.values()) {
      const { launch, stopReason } = record;
      if (launch === undefined || stopReason !== undefined) continue;
      for (const name of secretsInUse(app)) {
        const values = state.secretHistories.get(keys.secretHistory(principal, name))?.values ?? [];
        const atLaunch = values.findLast(({ since }) => since < launch.stagedAt);
        if (atLaunch?.digest !== values.at(-1)?.digest) outdated.set(name, (outdated.get(name) ?? new Set<string>()).add(service.id));
      }
      yield;
    }
  }
  return outdated;
}

/** A running instance no longer needs the credentials with which its image was pulled. */
function secretsInUse({ secrets, container }: App): string[] {
  return Object.entries(secrets).flatMap(([key, { source }]) => (key === container?.docker?.pullConfig?.secret ? [] : [secretName(source)]));
}

function digestOf(value: Uint8Array): string {
  return hash("sha256", value, "base64url").slice(0, 16);
}
