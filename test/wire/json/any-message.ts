/** Generates arbitrary messages of any type from the schema. */
import * as fc from "fast-check";
import * as duration from "../../../src/wire/gen/google/protobuf/duration.ts";
import * as agent from "../../../src/wire/gen/mesos/v1/agent/agent.ts";
import * as allocator from "../../../src/wire/gen/mesos/v1/allocator/allocator.ts";
import * as executor from "../../../src/wire/gen/mesos/v1/executor/executor.ts";
import * as maintenance from "../../../src/wire/gen/mesos/v1/maintenance/maintenance.ts";
import * as master from "../../../src/wire/gen/mesos/v1/master/master.ts";
import * as mesos from "../../../src/wire/gen/mesos/v1/mesos.ts";
import * as quota from "../../../src/wire/gen/mesos/v1/quota/quota.ts";
import * as scheduler from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { enumOf, fieldsOf } from "../../../src/wire/json/schema.ts";
import { anyString } from "../../support/any-string.ts";

/** The generated code of all messages. */
export const codecs = [duration, agent, allocator, executor, maintenance, master, mesos, quota, scheduler]
  .flatMap((module) => Object.values(module))
  .filter((each) => typeof each === "object" && "$type" in each);

const scalars = {
  string: anyString({ maxLength: 12 }),
  bytes: fc.uint8Array({ maxLength: 12 }),
  bool: fc.boolean(),
  int32: fc.integer(),
  uint32: fc.nat(2 ** 32 - 1),
  int64: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
  uint64: fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
  double: fc.double(),
};
const keys = fc.oneof(scalars.string, fc.constantFrom("__proto__", "constructor", "toString", "0"));

/** Deeper than `levels`, optional fields are left out. Fields with a default are always set, because the encoder writes them even if unset. */
export function anyMessage(type, draw: fc.GeneratorValue, levels = 4) {
  const message = {};
  for (const field of fieldsOf(type)) {
    const value = () => {
      if (field.type in scalars) return draw(() => scalars[field.type]);
      const numbers = enumOf(field.type);
      return numbers === undefined ? anyMessage(field.type, draw, levels - 1) : draw(fc.constantFrom, ...numbers.values());
    };
    const few = () => Array.from({ length: levels > 0 ? draw(fc.nat, 2) : 0 });
    if (field.label === "repeated") message[field.key] = few().map(value);
    else if (field.label === "map")
      message[field.key] = Object.assign(Object.create(null), Object.fromEntries(few().map(() => [draw(() => keys), value()])));
    else {
      const isSet = field.label === "required" || (field.default !== undefined && !field.deprecated) || (levels > 0 && draw(fc.boolean));
      message[field.key] = isSet ? value() : undefined;
    }
  }
  return message;
}
