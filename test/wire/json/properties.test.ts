/** Property tests of the Mesos JSON codec, with arbitrary messages and inputs. */
import test from "ava";
import * as fc from "fast-check";
import { isPrintable } from "../../../src/util/base/printable.ts";
import { sameContent } from "../../../src/util/base/same-content.ts";
import { Call } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { messages } from "../../../src/wire/gen/mesos/v1/schema.ts";
import { decodeJson, encodeJson, JsonError } from "../../../src/wire/json/index.ts";
import { fieldsOf } from "../../../src/wire/json/schema.ts";
import { runs } from "../../support/property-runs.ts";
import { anyMessage, codecs } from "./any-message.ts";
import { edited, edits } from "./edits.ts";

test("the schema has the fields of all generated messages, by their keys", (t) => {
  // Generated code has types of its own for the entries of maps.
  const named = codecs.filter(({ $type }) => !$type.endsWith("Entry"));
  t.deepEqual(named.map(({ $type }) => $type).toSorted(), Object.keys(messages).toSorted());
  for (const codec of named) {
    t.deepEqual(
      fieldsOf(codec.$type).map(({ key }) => key),
      Object.keys(codec.create()).filter((key) => key !== "_unknownFields"),
    );
  }
});

const types = codecs.filter(({ $type }) => $type in messages);

test("any message survives a JSON round trip and then encodes to the same protobuf", async (t) => {
  await fc.assert(
    fc.property(fc.constantFrom(...types), fc.gen(), (type, draw) => {
      const message = anyMessage(type.$type, draw);
      const text = encodeJson(type, message);
      const again = decodeJson(type, text);
      return (
        /^[ -~]+$/.test(text) &&
        typeof JSON.parse(text) === "object" &&
        sameContent(again, message) &&
        Buffer.compare(type.encode(again).finish(), type.encode(message).finish()) === 0
      );
    }),
    runs(300),
  );
  t.pass();
});

test("corrupted JSON is either decoded or rejected with a short, printable error", async (t) => {
  await fc.assert(
    fc.property(fc.constantFrom(...types), fc.gen(), edits, (type, draw, changes) => {
      const text = edited(encodeJson(type, anyMessage(type.$type, draw, 2)), changes);
      try {
        decodeJson(type, text);
        return true;
      } catch (error) {
        return error instanceof JsonError && error.message.length < 400 && isPrintable(error.message);
      }
    }),
    runs(500),
  );
  t.pass();
});

test("the parser accepts the same syntax as JSON.parse", async (t) => {
  const isJson = (text: string): boolean => {
    try {
      // Mesos rejects unpaired surrogates.
      return JSON.stringify(JSON.parse(text)).search(/\\ud[89a-f]/) < 0;
    } catch {
      return false;
    }
  };
  const isAccepted = (text: string): boolean => {
    try {
      decodeJson(Call, `{"unknown":${text}}`);
      return true;
    } catch {
      return false;
    }
  };
  await fc.assert(
    fc.property(fc.json({ maxDepth: 3 }), edits, (json, changes) => {
      const text = edited(json, changes);
      // Compare the whole document, because an edit may close the outer object early.
      return isAccepted(text) === isJson(`{"unknown":${text}}`);
    }),
    runs(1_000),
  );
  t.pass();
});
