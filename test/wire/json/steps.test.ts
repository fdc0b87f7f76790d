/** Long inputs are decoded incrementally, with the same results as in a single pass. */
import { isDeepStrictEqual } from "node:util";
import test from "ava";
import * as fc from "fast-check";
import { JsonInput } from "../../../src/wire/json/input.ts";
import { decodeJson, encodeJson, JsonError } from "../../../src/wire/json/index.ts";
import { messageSteps } from "../../../src/wire/json/steps.ts";
import { messages } from "../../../src/wire/gen/mesos/v1/schema.ts";
import { Call, Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { runs } from "../../support/property-runs.ts";
import { anyMessage, codecs } from "./any-message.ts";
import { edited, edits } from "./edits.ts";

/** Counts the elements and bytes that are consumed. */
class Counted extends JsonInput {
  elements = 0;
  bytes = 0;
  override open(): boolean {
    this.elements += 1;
    return super.open();
  }
  override text(): string {
    const text = super.text();
    this.elements += 1;
    this.bytes += text.length;
    return text;
  }
}

const many = (element: string): string => `[${Array(50_000).fill(element).join()}]`;
const entries = Array.from({ length: 50_000 }, (_, i) => `"${i}":{}`).join();
const shapes = {
  texts: `{"revive":{"roles":${many('""')}}}`,
  "long texts": `{"revive":{"roles":[${Array(100)
    .fill(`"${"a".repeat(50_000)}"`)
    .join()}]}}`,
  messages: `{"decline":{"offer_ids":${many('{"value":"o"}')}}}`,
  "deeply nested messages": `{"subscribe":{"framework_info":{"user":"u","name":"n","labels":{"labels":${many('{"key":"k"}')}}}}}`,
  "lists in lists": `{"revive":{"roles":${many('[["a"]]')}}}`,
  "entries of a map": `{"update_framework":{"framework_info":{"user":"u","name":"n"},"offer_constraints":{"role_constraints":{${entries}}}}}`,
  "unknown elements": `{"x":${many('{"y":[{}]}')}}`,
  "unknown fields": `{"x":{${entries}}}`,
};

for (const [name, text] of Object.entries(shapes)) {
  test(`13.8 each step reads a bounded number of elements and bytes: ${name}`, (t) => {
    const input = new Counted(text, 2 ** 20);
    const steps = messageSteps(Call.$type, input);
    for (let step = steps.next(); ; step = steps.next()) {
      t.true(input.elements <= 2_100 && input.bytes <= 128 * 1024, `${input.elements} elements, ${input.bytes} bytes`);
      input.elements = input.bytes = 0;
      if (step.done === true) return t.true(isDeepStrictEqual(step.value, decodeJson(Call, text)));
    }
  });
}

const types = codecs.filter(({ $type }) => $type in messages);
const outcome = (read: () => unknown): unknown => {
  try {
    return read();
  } catch (error) {
    return (error as JsonError).message;
  }
};

test("13.8 incremental and single-pass decoding give the same result or error for any input", async (t) => {
  await fc.assert(
    fc.property(fc.constantFrom(...types), fc.gen(), fc.option(edits), (type, draw, changes) => {
      const text = edited(encodeJson(type, anyMessage(type.$type, draw)), changes ?? []);
      const inSteps = outcome(() => {
        const input = new JsonInput(text, 2 ** 30);
        const { value } = messageSteps(type.$type, input).next();
        input.end();
        return value;
      });
      return isDeepStrictEqual(
        inSteps,
        outcome(() => decodeJson(type, text)),
      );
    }),
    runs(500),
  );
  t.pass();
});

test("13.8 a bytes value as large as a message is decoded in steps, with any padding, escapes or line breaks", (t) => {
  const data = Buffer.from(Array.from({ length: 300_001 }, (_, i) => (i * 7919) >> 3));
  const base64 = data.toString("base64");
  const lines = base64.replaceAll(/.{1,60}/g, "$&\\n");
  for (const text of [base64, base64.replace(/=+$/, ""), base64.replaceAll("/", "\\/"), base64.replaceAll("=", "\\u003d"), lines]) {
    const steps = messageSteps(
      Call.$type,
      new JsonInput(`{"message":{"agent_id":{"value":"a"},"executor_id":{"value":"e"},"data":"${text}"},"type":"MESSAGE"}`, 100),
    );
    let count = 1;
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) count += 1;
    const call = step.value as unknown as Call;
    t.is(Buffer.compare(call.message!.data!, data), 0);
    t.is(call.type, Call_Type.MESSAGE);
    t.true(count > text.length / 70_000);
  }
  for (const bad of ["é", "\\x", "-", '\\"']) {
    const steps = messageSteps(
      Call.$type,
      new JsonInput(`{"message":{"agent_id":{"value":"a"},"executor_id":{"value":"e"},"data":"${base64.slice(0, 200_000)}${bad}${base64}"}}`, 100),
    );
    t.throws(() => [...steps], { instanceOf: JsonError });
  }
});

test("13.8 a string or a run of white space is read in one step, so its length is limited", (t) => {
  const long = 1.5 * 1024 * 1024 + 1;
  const refusal = (text: string): string => t.throws(() => decodeJson(Call, text), { instanceOf: JsonError }).message;
  t.is(refusal(`{"type":"${"a".repeat(long)}"}`), "type: a string is longer than 1572864 bytes");
  t.is(refusal(`{"type":"${"é".repeat(long / 2 + 1)}"}`), "type: a string is longer than 1572864 bytes");
  t.is(refusal(`{"type":${" ".repeat(long)}"KILL"}`), "type: more than 65536 bytes of white space");
  t.is(decodeJson(Call, `{"revive":{"roles":"${"a".repeat(long - 1)}"}}`).revive?.roles[0]?.length, long - 1);
});
