/** A framework that uses the raw scheduler API over any transport. */
import { userInfo } from "node:os";
import type { FrameworkInfo, TaskInfo, TaskState, TaskStatus } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { Call, Call_Type, type Event, Event_Type } from "../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import type { CallStatus, Stream, SchedulerTransport } from "./scheduler-transports.ts";

/** A subscribed framework. */
export class ApiFramework {
  readonly stream: Stream;
  readonly id: string;
  readonly #transport: SchedulerTransport;

  constructor(transport: SchedulerTransport, stream: Stream, id: string) {
    this.#transport = transport;
    this.stream = stream;
    this.id = id;
  }

  /** `stream`: a stream id to send instead of the framework's own. */
  call(call: object, stream: string | undefined = this.stream.id): Promise<CallStatus> {
    return this.#transport.call(Call.fromPartial({ frameworkId: { value: this.id }, ...call } as never), stream);
  }

  async offer() {
    const { offers } = await next(this.stream, Event_Type.OFFERS);
    return offers!.offers[0]!;
  }

  launch(offerId: string, tasks: readonly TaskInfo[]): Promise<CallStatus> {
    const operations = [{ type: 1, launch: { taskInfos: tasks } }];
    return this.call({ type: Call_Type.ACCEPT, accept: { offerIds: [{ value: offerId }], operations, filters: { refuseSeconds: 0 } } });
  }

  acknowledge({ uuid, taskId, agentId }: TaskStatus): Promise<CallStatus> {
    return this.call({ type: Call_Type.ACKNOWLEDGE, acknowledge: { uuid, taskId, agentId } });
  }

  /** Acknowledges each update until the stream ends. An agent sends a task's next update only after the acknowledgement. */
  async acknowledgeAll(): Promise<void> {
    const { events } = this.stream;
    for (let seen = 0; !this.stream.ended; seen += 1) {
      await events.until("another event", ({ length }) => length > seen);
      const status = events.items[seen]!.update?.status;
      if ((status?.uuid?.length ?? 0) > 0) await this.acknowledge(status!);
    }
  }

  async update(state: TaskState): Promise<TaskStatus> {
    const { update } = await next(this.stream, Event_Type.UPDATE, (event) => event.update?.status?.state === state);
    return update!.status!;
  }
}

/** Resolves with the first matching event of this type, which may have arrived already. */
export async function next({ events }: Stream, type: Event_Type, wanted: (event: Event) => boolean = () => true): Promise<Event> {
  const is = (event: Event): boolean => event.type === type && wanted(event);
  await events.until(`an event of type ${type}`, (items) => items.some(is));
  return events.items.find(is)!;
}

export const ended = (stream: Stream): Promise<void> => stream.events.until("the end of the stream", () => stream.ended);

export function subscription(info: Partial<FrameworkInfo> = {}): Call {
  const frameworkInfo = { user: userInfo().username, name: "f", roles: ["*"], capabilities: [{ type: 6 }], failoverTimeout: 60, ...info };
  return Call.fromPartial({ type: Call_Type.SUBSCRIBE, frameworkId: info.id, subscribe: { frameworkInfo } } as never);
}

export async function subscribe(transport: SchedulerTransport, info: Partial<FrameworkInfo> = {}): Promise<ApiFramework> {
  const stream = transport.subscribe(subscription(info));
  const { subscribed } = await next(stream, Event_Type.SUBSCRIBED);
  return new ApiFramework(transport, stream, subscribed!.frameworkId!.value!);
}
