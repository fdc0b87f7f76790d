/** The names of all events at run time, kept complete by the types. */
import type { CallName, ObservationName, Outcome } from "./event.ts";

const calls: Readonly<Record<CallName, true>> = {
  subscribe: true,
  launch: true,
  kill: true,
  shutdown: true,
  acknowledge: true,
  reconcile: true,
  decline: true,
  teardown: true,
  markGone: true,
  setActive: true,
  convert: true,
  enableNetwork: true,
  setWeight: true,
  operate: true,
  acknowledgeOperation: true,
  setQuota: true,
  drain: true,
  cancelDrain: true,
  schedule: true,
  setDown: true,
};

const observations: Readonly<Record<ObservationName, true>> = {
  subscribed: true,
  disconnected: true,
  frameworkError: true,
  offer: true,
  rescind: true,
  update: true,
  refusalUnread: true,
  failure: true,
  agentStarted: true,
  agentObeys: true,
  agentContact: true,
  agentSentAway: true,
  agentSetUp: true,
  agentOrdered: true,
  agentUpdate: true,
  agentAcknowledged: true,
  agentForgot: true,
  agentOperation: true,
  agentReservations: true,
  agentRoutes: true,
  claim: true,
  operationUpdate: true,
  witnessVolume: true,
  volumeRemoved: true,
  witnessStart: true,
  witnessBeat: true,
  witnessSignal: true,
  witnessExit: true,
  witnessIll: true,
  witnessStorm: true,
  witnessTook: true,
  executorStart: true,
  executorExit: true,
  commit: true,
  foreign: true,
  candidates: true,
  restored: true,
  fenced: true,
  leads: true,
  leadsNoMore: true,
  read: true,
  news: true,
  compared: true,
  books: true,
  process: true,
  hostStall: true,
  complaint: true,
  phase: true,
  wishes: true,
  leftover: true,
  recovery: true,
  mark: true,
  frameworkTerm: true,
  frameworkWrite: true,
  frameworkRead: true,
  serviceCapacity: true,
  serviceProcess: true,
  serviceListed: true,
  everyHostProcess: true,
  everyHostWanted: true,
  cronProcess: true,
  cronHistory: true,
  frameworkUnfenced: true,
  instanceStopping: true,
  instanceReplaced: true,
  serviceChange: true,
  serviceChangeStored: true,
  serviceDeployed: true,
  releaseAttempt: true,
  releaseProcess: true,
  volumesReleased: true,
  hostReachability: true,
  hostSilent: true,
  hostReport: true,
  hostEpisodes: true,
  serviceSteady: true,
  serviceDiscovery: true,
  servicePlacement: true,
};

const outcomes: Readonly<Record<Outcome, true>> = { invoke: true, ok: true, fail: true, unknown: true };

export const CALL_NAMES = Object.keys(calls) as readonly CallName[];

export function isCallName(name: unknown): name is CallName {
  return typeof name === "string" && Object.hasOwn(calls, name);
}

export function isObservationName(name: unknown): name is ObservationName {
  return typeof name === "string" && Object.hasOwn(observations, name);
}

export function isOutcome(kind: unknown): kind is Outcome {
  return typeof kind === "string" && Object.hasOwn(outcomes, kind);
}
