import test from "ava";
import { parseSignal } from "../../../../src/core/model/containers/signals.ts";

test("signals are parsed by name, by number and relative to the real-time range", (t) => {
  const numbers = { SIGINT: 2, quit: 3, SIGWINCH: 28, SYS: 31, SIGIOT: 6, "15": 15, "64": 64, SIGRTMIN: 34, "SIGRTMIN+3": 37, "RTMAX-1": 63 };
  for (const [text, number] of Object.entries(numbers)) t.is(parseSignal(text), number, text);
});

test("an invalid signal is rejected", (t) => {
  for (const text of ["", "SIG", "0", "65", "-1", "1.5", "SIGNOPE", "RTMIN-1", "RTMAX+1", "RTMIN+31", "TERM "])
    t.is(parseSignal(text), undefined, text);
});
