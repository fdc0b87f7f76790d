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
import type { Instance } from "../instances/instance-state.ts";
import { keys, secretName } from "../records.ts";
import type { State } from "../state.ts";

export interface SecretHistory {
  readonly principal: string;
  readonly name: string;
  /** Oldest first. */
  readonly values: readonly PastValue[];
  readonly previous?: PreviousValue | undefined;
}

interface PastValue {
  readonly digest: string;
  readonly since: number;
  /** A rollback has brought it back. */
  readonly isReturned?: true | undefined;
}

export interface SecretChange {
  readonly principal: string;
  readonly name: string;
  readonly value: Uint8Array;
  readonly isReturned?: true | undefined;
}

/** The value that a release has replaced, until that release has worked; see released-secrets.ts. */
export interface PreviousValue {
  readonly base64: string;
  /** The time of the newest version of any service when the value was replaced. */
  readonly lastVersionAt: number;
}

const MAX_VALUES = 3;

export function recordSecretChange(state: State, { principal, name, value, isReturned }: SecretChange, previous?: PreviousValue): void {
  const key = keys.secretHistory(principal, name);
  const earlier = state.secretHistories.get(key)?.values ?? [];
  // Launches are ordered by these times, so they rise even after a clock was set back.
  state.lastSecretAt = Math.max(state.now, state.lastSecretAt + 1);
  const values = [...earlier, { digest: digestOf(value), since: state.lastSecretAt, isReturned }].slice(-MAX_VALUES);
  storeHistory(state, { principal, name, values, previous });
}

export function previousValueOf(state: State, principal: string, name: string): PreviousValue | undefined {
  return state.secretHistories.get(keys.secretHistory(principal, name))?.previous;
}

export function forgetPreviousValue(state: State, principal: string, name: string): void {
  const history = state.secretHistories.get(keys.secretHistory(principal, name));
  if (history?.previous !== undefined) storeHistory(state, { ...history, previous: undefined });
}

function storeHistory(state: State, history: SecretHistory): void {
  const key = keys.secretHistory(history.principal, history.name);
  state.secretHistories.set(key, history);
  // A weak password could be guessed from its digest.
  state.put(history.principal, key, history, { secret: true });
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
  state.lastSecretAt = Math.max(state.lastSecretAt, values.at(-1)!.since);
  return principal;
}

/** Returns undefined if an earlier release stored the value. */
export function secretChangedAt(state: State, principal: string, name: string): number | undefined {
  return state.secretHistories.get(keys.secretHistory(principal, name))?.values.at(-1)?.since;
}

/** Returns the ids of the services that have an outdated instance, by the name of the secret. */
export function* findOutdatedServices(state: State, principal: string, names: readonly string[]): Steps<Map<string, Set<string>>> {
  const outdated = new Map<string, Set<string>>();
  for (const name of names) {
    const values = state.secretHistories.get(keys.secretHistory(principal, name))?.values ?? [];
    const ids = new Set<string>();
    for (const { record } of state.instances.bySecret.get(keys.secret(principal, name))) {
      if (record.launch === undefined || record.stopReason !== undefined) continue;
      if (valueAtLaunch(values, record)?.digest !== values.at(-1)?.digest) ids.add(record.serviceId);
      yield;
    }
    outdated.set(name, ids);
  }
  return outdated;
}

/** Whether the instance runs with a value that a rollback had brought back, and that has been replaced since. */
export function hasWithdrawnValue(state: State, { record, service }: Instance, name: string): boolean {
  const values = state.secretHistories.get(keys.secretHistory(service.record.owner.principal, name))?.values ?? [];
  const atLaunch = valueAtLaunch(values, record);
  return record.stopReason === undefined && atLaunch?.isReturned === true && atLaunch.digest !== values.at(-1)?.digest;
}

function valueAtLaunch(values: readonly PastValue[], { launch, secretsAsOf }: Instance["record"]): PastValue | undefined {
  return launch && values.findLast(({ since }) => since <= (secretsAsOf ?? launch.stagedAt - 1));
}

/** The secrets that the instance uses while it runs. It then no longer needs the credentials with which its image was pulled. */
export function secretKeysOf({ app: { secrets, container }, service }: Instance): string[] {
  const inUse = Object.entries(secrets).filter(([key]) => key !== container?.docker?.pullConfig?.secret);
  return inUse.map(([, { source }]) => keys.secret(service.record.owner.principal, secretName(source)));
}

function digestOf(value: Uint8Array): string {
  return hash("sha256", value, "base64url").slice(0, 16);
}
