import test from "ava";
import type { AgentOutcome } from "../../../src/api/agent/agent-outcome.ts";
import { attachInput } from "../../../src/api/agent/container-calls.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import type { LaunchedContainers } from "../../../src/core/interfaces/launched-containers.ts";
import {
  type Call,
  type Call_AttachContainerInput as AttachInput,
  Call_AttachContainerInput_Type as InputType,
  Call_Type as CallType,
  ProcessIO_Data_Type as DataType,
  ProcessIO_Type as ProcessIOType,
} from "../../../src/wire/gen/mesos/v1/agent/agent.ts";

const callOf = (attachContainerInput: AttachInput): Call => ({ type: CallType.ATTACH_CONTAINER_INPUT, attachContainerInput });
const written = (text: string): Call =>
  callOf({
    type: InputType.PROCESS_IO,
    processIo: { type: ProcessIOType.DATA, data: { type: DataType.STDIN, data: Buffer.from(text) } },
  });

async function* recordsOf(...calls: readonly Call[]): AsyncGenerator<Call, void> {
  yield* calls;
}

test("a client that has closed a container's input gets its response when the container ends, or before the client times out", async (t) => {
  const attach = (clock: ManualClock, actions: string[], isLong: boolean): Promise<AgentOutcome> => {
    const over = Promise.withResolvers<void>();
    const input = {
      isTerminal: false,
      write: async (data: Uint8Array) => void actions.push(Buffer.from(data).toString()),
      resize: async () => {},
      end: () => {
        actions.push("end");
        if (!isLong) over.resolve();
      },
      [Symbol.dispose]: () => void actions.push("left"),
    };
    const containers = { input: async () => input, over: () => over.promise } as unknown as LaunchedContainers;
    const first = callOf({ type: InputType.CONTAINER_ID, containerId: { value: "c" } });
    return attachInput(containers, recordsOf(written("one"), written("")), first, new AbortController().signal, () => {}, clock);
  };
  const short: string[] = [];
  t.like(await attach(new ManualClock(), short, false), { code: 200 });
  t.deepEqual(short, ["one", "end", "left"]);

  const [clock, long]: [ManualClock, string[]] = [new ManualClock(), []];
  const outcome = attach(clock, long, true);
  await new Promise(setImmediate);
  clock.advance(19_000);
  await new Promise(setImmediate);
  t.deepEqual(long, ["one", "end"]);
  clock.advance(1_000);
  t.like(await outcome, { code: 200 });
  t.deepEqual(long, ["one", "end", "left"]);
});
