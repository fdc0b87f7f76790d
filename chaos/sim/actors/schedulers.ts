/** What a framework's scheduler process has of masters: calls, as a session of the SDK has them, and what it is told. */
import type { Claim, Offer, SchedulerEvent, TaskInfo, TaskReference, TaskStatus } from "../../../src/sdk/index.ts";
import { type ExecutorInfo, type Offer_Operation, Offer_Operation_Type, type OperationStatus } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import type { OpenCall, Standpoint } from "../../history/recorder.ts";
import type { Network } from "../world/network.ts";
import type { SimProcess } from "../world/virtual-time.ts";

/** A promise resolves once a master has it durably, with where that was true; what else became of it is in the error. */
export interface SchedulerClient {
  /** `executor`: they are a task group below it. */
  launch(offer: Offer, tasks: readonly TaskInfo[], executor?: ExecutorInfo): Promise<Standpoint>;
  accept(offer: Offer, operations: readonly Offer_Operation[]): Promise<Standpoint>;
  acknowledgeOperation(status: OperationStatus): Promise<Standpoint>;
  acceptInverseOffers(ids: readonly string[]): Promise<Standpoint>;
  decline(offer: Offer, refuseSeconds: number): Promise<Standpoint>;
  /** `agent`: where it runs, if that is to be said. */
  kill(task: string, agent: string | undefined): Promise<Standpoint>;
  shutdown(agent: string, executor: string): Promise<Standpoint>;
  /** To an executor; it may be lost. */
  message(agent: string, executor: string, text: string): Promise<Standpoint>;
  acknowledge(status: TaskStatus): Promise<Standpoint>;
  reconcile(tasks: readonly TaskReference[]): Promise<Standpoint>;
  /** No more offers, until they are asked for again: also by the next leader. */
  suppress(): Promise<Standpoint>;
  claim(claims: readonly Claim[]): Promise<Standpoint>;
  revive(): Promise<Standpoint>;
  teardown(): Promise<Standpoint>;
}

export function groupOperation(tasks: readonly TaskInfo[], executor: ExecutorInfo): Offer_Operation {
  return { type: Offer_Operation_Type.LAUNCH_GROUP, launchGroup: { executor, taskGroup: { tasks: [...tasks] } } };
}

export type Send = (client: SchedulerClient) => Promise<Standpoint>;

/** What the framework wants to hear of. */
export interface SchedulerListener {
  /** It wants no more streams. */
  readonly over: boolean;
  /** SUBSCRIBE is being sent; what became of it is to be told once. */
  asks(): OpenCall;
  subscribed(): void;
  disconnected(): void;
  told(event: SchedulerEvent): void;
  /** This had reached the process when it died, or was on its way when the connection broke. */
  unread(event: SchedulerEvent): void;
  /** A master does not want this framework. */
  refused(message: string): void;
}

/** One scheduler process, and how it is made. */
export interface SchedulerLife {
  readonly process: SimProcess;
  readonly network: Network;
  /** host:port of each. */
  readonly masters: readonly string[];
  readonly seed: number;
  readonly framework: string;
  readonly failoverTimeoutS: number;
  readonly role: string;
  readonly partitionAware: boolean;
  readonly labels: Readonly<Record<string, string>>;
  /** A host to be excluded by offer constraints; not by the SDK, which has none. */
  readonly avoids: string | undefined;
  /** Its number among those of the framework. */
  readonly start: number;
  readonly listener: SchedulerListener;
  /** A rare branch was reached. */
  readonly mark: (name: string) => void;
  /** Something happened that must never. */
  readonly complain: (message: string) => void;
}
