import { Metadata } from "@grpc/grpc-js";
import test from "ava";
import * as fc from "fast-check";
import { encodableText, fromHeaderText, toHeaderText } from "../../../src/util/base/header-text.ts";
import { anyString } from "../../support/any-string.ts";
import { runs } from "../../support/property-runs.ts";

const anyText = fc.oneof(anyString(), fc.array(fc.nat(0xffff)).map((units) => String.fromCharCode(...units)));

test("2.18 any text goes into a header, and comes out of it", async (t) => {
  await fc.assert(
    fc.property(anyText, (text) => {
      new Metadata().set("a", toHeaderText(text));
      encodeURI(encodableText(text));
      t.is(fromHeaderText(toHeaderText(text)), text.toWellFormed());
    }),
    runs(100),
  );
});

test("2.18 what no client's headers would hold is cut, between two characters or within one", (t) => {
  for (const text of ["x".repeat(60_000), `x${"😀".repeat(60_000)}`]) t.true(toHeaderText(text).length < 10_000);
});

test("2.18 text that was never encoded stays as it is", (t) => {
  for (const text of ["100%", "%zz", "plain", ""]) t.is(fromHeaderText(text), text);
});
