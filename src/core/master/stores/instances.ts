/**
 * The subscriptions of a framework's instances (18.5 to 18.8). Only the active instance is subscribed, so the subscription is the
 * fence: every call, to the store or not, is refused without it.
 */
import type { InstanceHost, StoreRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { Instance } from "../../../wire/gen/mesarch/v1/store.ts";
import type { Call } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { asFramework, denial } from "../../authorization/policy.ts";
import { hostOf } from "../../model/network/host-port.ts";
import { clusterStoreLimits, keyError } from "../../model/bounds/store-limits.ts";
import { activeHost } from "../../registry/tables/stores.ts";
import { subscribeCallError } from "../../validation/framework.ts";
import { type Admission, admit, wasRemoved } from "../frameworks/admission.ts";
import * as frameworks from "../frameworks/subscribe.ts";
import * as setBack from "../state/set-back.ts";
import { type MasterState, wallClock, whenClockShows } from "../state/state.ts";
import type { Input } from "../step/input.ts";
import type { Tx } from "../step/tx.ts";
import { newStoreError, usageOf } from "./room.ts";
import { addDnsServer, removeDnsServer } from "./service-dns.ts";
import * as standbys from "./standbys.ts";

type SubscribeInput = Extract<Input, { kind: "subscribe" }>;
type Admitted = Extract<Admission, { kind: "admitted" }>;

/** The SDK recognizes the end of a term by the beginning of these messages, which is that of Mesos. */
const TAKEN_OVER = "Framework failed over";
const RESTORED = "Framework failed over: the registry was restored";

/** Handles every SUBSCRIBE. Those without an instance are passed on. */
export function subscribe(state: MasterState, tx: Tx, input: SubscribeInput): void {
  const { instance, subscription } = input;
  if (instance === undefined) return frameworks.subscribe(state, tx, input);
  if (state.subscriptions.byId.has(subscription) || state.instances.standbys.has(subscription)) return;
  if (setBack.isShown(state, tx, input.told, () => `framework ${input.call.frameworkId?.value} was told of`)) return;
  const refusal = subscribeCallError(input.call, input.caller.principal) ?? campaign(state, tx, input, instance);
  if (refusal !== undefined) frameworks.endWithError(tx, subscription, refusal);
  else addDnsServer(state, input);
}

/** Makes the instance active or a standby. Returns the reason if it can be neither. */
function campaign(state: MasterState, tx: Tx, input: SubscribeInput, instance: Instance): string | undefined {
  const { stores } = state.tables;
  const { name = "", principal: claimed = "", id } = input.call.subscribe!.frameworkInfo!;
  const owner = input.caller.principal || claimed;
  const invalid = instanceError(instance, name, owner);
  if (invalid !== undefined) return invalid;
  const denied = denial(state.policy, asFramework(input.caller, owner), "useStore", { owner });
  if (denied !== undefined) return `Not authorized: ${denied}`;

  const proposed = id?.value ?? "";
  const storeId = stores.idByName(owner, name) ?? ownerlessStore(state, input.caller.principal, proposed, name);
  const store = storeId === undefined ? undefined : stores.get(storeId);
  const ended = termError(state, store, instance);
  if (ended !== undefined) return ended;
  const unstorable = store === undefined ? newStoreError(state, owner) : undefined;
  if (unstorable !== undefined) return unstorable;

  // An instance whose framework was removed during its term gets the usual error for that.
  const keepsFramework = store !== undefined && (instance.term !== undefined || state.tables.frameworks.present.has(store.frameworkId));
  const frameworkId = keepsFramework ? store.frameworkId : isRemoved(state, proposed) ? "" : proposed;
  if ((stores.idByFramework(frameworkId) ?? storeId) !== storeId) return "The framework with this id belongs to another store";
  const admission = admit(state, tx, { ...input, call: withFrameworkId(input.call, frameworkId) });
  if (admission.kind === "refused") return admission.message;
  if (admission.kind === "unavailable") return void frameworks.retryLater(state, tx, input.subscription);

  if (!keepsFramework) return void beginTerm(state, tx, input, admission, storeId);
  if (isActive(state, store, instance)) return void resumeTerm(state, tx, input, admission, storeId!);
  if (standbys.remainingMs(state, storeId!, tx.now) === 0) return void beginTerm(state, tx, input, admission, storeId);
  return becomeStandby(state, tx, input, storeId!);
}

function instanceError({ id, address, host = "", takeoverAfterMs }: Instance, name: string, owner: string): string | undefined {
  const { instanceIdLength, addressLength, minTakeoverMs, maxTakeoverMs } = clusterStoreLimits;
  if (id === "" || id.length > instanceIdLength) return `The id of an instance must have 1 to ${instanceIdLength} characters`;
  if (address.length > addressLength) return `The address of an instance must not be longer than ${addressLength} characters`;
  if (host.length > addressLength) return `The host of an instance must not be longer than ${addressLength} characters`;
  if (takeoverAfterMs < minTakeoverMs || takeoverAfterMs > maxTakeoverMs) {
    return `The takeover timeout must be between ${minTakeoverMs} and ${maxTakeoverMs} ms`;
  }
  const error = keyError(name) ?? (owner === "" ? undefined : keyError(owner));
  return error && `The name and the principal of a framework are the key of its store, and ${error}`;
}

/**
 * A store from before authentication was enabled goes to the principal that takes its framework over (10.1), or that its name is bound
 * to (6.12). A framework that keeps its id only in the store cannot name it after a restart.
 */
function ownerlessStore({ tables, policy }: MasterState, principal: string, frameworkId: string, name: string): string | undefined {
  if (policy.trustedFrameworks?.get(name) === principal) return tables.stores.idByName("", name);
  const id = tables.frameworks.present.has(frameworkId) ? tables.stores.idByFramework(frameworkId) : undefined;
  const store = id === undefined ? undefined : tables.stores.get(id);
  return store?.principal === "" && store.name === name ? id : undefined;
}

/** Returns why the term that the instance claims is over. */
function termError(state: MasterState, store: StoreRecord | undefined, instance: Instance): string | undefined {
  if (instance.term === undefined) return undefined;
  if (instance.term.generation !== state.epoch.generation) return RESTORED;
  return store !== undefined && isActive(state, store, instance) && store.term === instance.term.number ? undefined : TAKEN_OVER;
}

function isActive({ epoch }: MasterState, store: StoreRecord, instance: Instance): boolean {
  return store.instanceId === instance.id && store.generation === epoch.generation;
}

function isRemoved(state: MasterState, frameworkId: string): boolean {
  const { frameworks: rows } = state.tables;
  return rows.has(frameworkId) ? !rows.present.has(frameworkId) : wasRemoved(state, frameworkId);
}

/** An empty id makes the master issue one. */
function withFrameworkId(call: Call, value: string): Call {
  const id = value === "" ? undefined : { value };
  return { ...call, frameworkId: id, subscribe: { ...call.subscribe!, frameworkInfo: { ...call.subscribe!.frameworkInfo!, id } } };
}

/** The store's row is written before the framework's, so no framework exists that its store does not name. */
function beginTerm(state: MasterState, tx: Tx, input: SubscribeInput, admission: Admitted, knownId: string | undefined): void {
  if (state.readOnly !== "") return frameworks.retryLater(state, tx, input.subscription);
  const { id: instanceId, address, takeoverAfterMs } = input.instance!;
  const storeId = knownId ?? state.random.hex(8);
  const before = state.tables.stores.get(storeId);
  const record: StoreRecord = {
    ...before,
    principal: admission.record.principal,
    name: admission.record.info!.name!,
    frameworkId: admission.frameworkId,
    generation: state.epoch.generation,
    term: (before?.term ?? 0) + 1,
    termBeganMs: Math.floor(wallClock(state, tx.now)),
    instanceId,
    address,
    host: hostRecord(input.instance!),
    takeoverAfterMs,
    sequence: 0,
    version: before?.version ?? 0,
    deleted: false,
  };
  tx.put({ table: "stores", id: storeId, record });
  standbys.wakeAll(state, tx, storeId);
  activate(state, tx, input, admission, storeId);
}

function resumeTerm(state: MasterState, tx: Tx, input: SubscribeInput, admission: Admitted, storeId: string): void {
  const store = state.tables.stores.get(storeId)!;
  const { principal } = admission.record;
  const hasNewPrincipal = store.principal !== principal;
  if (hasNewPrincipal && state.readOnly !== "") return frameworks.retryLater(state, tx, input.subscription);
  // The row lacks the host if an older master began the term.
  const host = hostRecord(input.instance!);
  const isOutdated = hasNewPrincipal || activeHost(store) !== host?.name;
  if (isOutdated && state.readOnly === "") tx.put({ table: "stores", id: storeId, record: { ...store, principal, host } });
  activate(state, tx, input, admission, storeId);
}

function hostRecord({ id, host }: Instance): InstanceHost | undefined {
  return host ? { name: hostOf(host), instanceId: id } : undefined;
}

function activate(state: MasterState, tx: Tx, input: SubscribeInput, admission: Admitted, storeId: string): void {
  const { generation, term, frameworkId, address } = state.tables.stores.get(storeId)!;
  standbys.markAlive(state, storeId, tx.now, false);
  const clusterClockMs = Math.floor(tx.now - whenClockShows(state, 0));
  const status = { term: { generation, number: term }, frameworkId, activeAddress: address, usage: usageOf(state, storeId), clusterClockMs };
  tx.send({ kind: "instanceStatus", subscription: input.subscription, status });
  frameworks.establish(state, tx, input, admission);
}

function becomeStandby(state: MasterState, tx: Tx, { subscription, instance }: SubscribeInput, storeId: string): string | undefined {
  const waiting = state.instances.of(storeId).standbys;
  if (waiting.size >= clusterStoreLimits.standbys && !waiting.has(instance!.id)) {
    return `A framework may have at most ${clusterStoreLimits.standbys} standby instances`;
  }
  standbys.add(state, tx, storeId, instance!.id, subscription);
  rememberStandbyUrl(state, tx, storeId, instance!.address);
  const { frameworkId, address } = state.tables.stores.get(storeId)!;
  tx.send({ kind: "instanceStatus", subscription, status: { frameworkId, activeAddress: address } });
  return undefined;
}

/** A page of the web UI can follow a takeover only to an address that its master knew when it served the page. */
function rememberStandbyUrl(state: MasterState, tx: Tx, storeId: string, url: string): void {
  const store = state.tables.stores.get(storeId)!;
  const known = store.standbys?.urls ?? [];
  if (state.readOnly !== "" || !/^https?:\/\//.test(url) || known.includes(url)) return;
  tx.put({ table: "stores", id: storeId, record: { ...store, standbys: { urls: [...known, url].slice(-clusterStoreLimits.standbyUrls) } } });
}

/** Handles the end of every scheduler stream. If the active instance ended it, or its host did, the standbys take over immediately. */
export function streamClosed(state: MasterState, tx: Tx, input: Extract<Input, { kind: "schedulerClosed" }>): void {
  removeDnsServer(state, input.subscription);
  standbys.remove(state, input.subscription);
  const storeId = standbys.storeOfSubscription(state, input.subscription);
  if (storeId === undefined) return frameworks.streamClosed(state, tx, input);
  const group = state.instances.of(storeId);
  // A standby is about to subscribe, so the framework must outlive even a failover timeout of 0.
  const isExpectedBack = group.standbys.size > 0;
  if (input.explicit !== true && frameworks.isClosedByMaster(state, tx, input)) standbys.markAlive(state, storeId, tx.now, false);
  else {
    group.isClosed = true;
    standbys.wakeAll(state, tx, storeId);
  }
  frameworks.streamClosed(state, tx, { ...input, ours: input.ours || isExpectedBack });
}
