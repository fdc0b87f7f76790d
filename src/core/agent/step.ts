/**
 * One step's only way to change what is durable or to ask for anything. Records are folded into the state at once, so
 * that the rest of the step sees them, and collected in order.
 */
import type { Epoch } from "../../util/base/epoch.ts";
import type { AgentMessage } from "../../wire/gen/mesarch/v1/agents.ts";
import type { JournalRecord } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import type { BatchMark } from "../../wire/gen/mesarch/v1/registry.ts";
import { fold } from "./fold.ts";
import type { LinkId } from "./input.ts";
import type { Output } from "./output.ts";
import type { AgentState, AgentTask, Run } from "./state.ts";
import type { TaskInfo, TaskState } from "../../wire/gen/mesos/v1/mesos.ts";

export type RecordBody = NonNullable<JournalRecord["record"]>;

export type Write =
  | { readonly kind: "record"; readonly record: JournalRecord }
  | { readonly kind: "epoch"; readonly epoch: Epoch; readonly followsRecords?: boolean };

export interface StepResult {
  readonly writes: readonly Write[];
  /** To be done, in order, once all writes of this and earlier steps are durable. */
  readonly outputs: readonly Output[];
  /** Launches that ended in this step, and how. */
  readonly ended: readonly { readonly task: AgentTask; readonly state: TaskState }[];
}

export class Step implements StepResult {
  /** Monotonic milliseconds. */
  readonly now: number;
  /** Milliseconds since the Unix epoch, for timestamps. */
  readonly wall: number;
  readonly writes: Write[] = [];
  readonly outputs: Output[] = [];
  readonly ended: { readonly task: AgentTask; readonly state: TaskState }[] = [];
  /** The `launches` of each run's `resize` output, which are filled in at the end of the step. */
  readonly resizes = new Map<Run, TaskInfo[]>();
  readonly #state: AgentState;
  #mark: BatchMark | undefined;

  constructor(state: AgentState, now: number, wall: number) {
    this.#state = state;
    this.now = now;
    this.wall = wall;
  }

  journal(body: RecordBody): void {
    const record: JournalRecord = { record: body, actedOn: this.#mark };
    this.#mark = undefined;
    fold(this.#state, record);
    this.writes.push({ kind: "record", record });
  }

  /** What is journaled from here on rests on this batch: the first record says so, if none did before. */
  actOn(mark: BatchMark | undefined): void {
    const { actedOn } = this.#state;
    const isNewer = mark !== undefined && (mark.reign !== actedOn?.reign || mark.n > actedOn.n);
    this.#mark = isNewer ? mark : undefined;
  }

  storeEpoch(epoch: Epoch): void {
    // A new generation makes the agent repeat its statuses. If it were stored before they are, a crash would lose them for good.
    const followsRecords = this.#state.epoch.generation < epoch.generation && this.#state.tasks.size > 0;
    this.#state.epoch = epoch;
    this.writes.push({ kind: "epoch", epoch, ...(followsRecords && { followsRecords }) });
  }

  output(output: Output): void {
    this.outputs.push(output);
  }

  say(link: LinkId, session: number, body: NonNullable<AgentMessage["body"]>): void {
    this.outputs.push({ kind: "say", link, message: { session, body } });
  }

  /** `traceparent`: of the task that it is about. */
  alarm(cause: string, message: string, traceparent?: string): void {
    this.outputs.push({ kind: "alarm", cause, message, ...(traceparent && { traceparent }) });
  }
}

