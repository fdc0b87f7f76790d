import test from "ava";
import { MasterBook } from "../../../src/core/model/master-book.ts";

const many = (count: number, from = 0): string[] => Array.from({ length: count }, (_, i) => `m${from + i}:1`);

test("2.21 masters that are named are added to those told, once, and only what can be dialled", (t) => {
  const book = new MasterBook(["a:1", "a:1"], ["b:1"]);
  t.deepEqual(book.all, ["a:1", "b:1"]);
  t.deepEqual(book.named(["a:1", "c:1", "c:1", "d", "d:0", "ü:1"]), { added: ["c:1"], dropped: [] });
  t.deepEqual(book.all, ["a:1", "b:1", "c:1"]);
});

test("2.21 who is named no more is kept until there are too many, longest unnamed first", (t) => {
  const book = new MasterBook(["a:1"], ["old:1", ...many(15)]);
  t.deepEqual(book.named(["old:1"]), { added: [], dropped: [] });
  t.deepEqual(book.named(["new:1"]), { added: ["new:1"], dropped: ["m0:1"] });
  t.true(book.all.includes("old:1"));
  t.deepEqual(book.named(many(16, 100)).dropped.length, 16);
  t.is(book.all.length, 17);
});
