import test from "ava";
import { HiddenProperty } from "../../../src/util/base/hidden-property.ts";

test("a hidden property is not enumerated, serialized or copied", (t) => {
  const [first, second] = [new HiddenProperty<object, string>(), new HiddenProperty<object, string>()];
  const object = { a: 1 };
  first.set(object, "x");
  t.deepEqual([first.get(object), second.get(object), first.get({ ...object })], ["x", undefined, undefined]);
  t.deepEqual([Object.keys(object), JSON.stringify(object)], [["a"], '{"a":1}']);
  first.set(object, undefined);
  t.is(first.get(object), undefined);
  const frozen = Object.freeze({});
  first.set(frozen, "x");
  t.is(first.get(frozen), undefined);
});
