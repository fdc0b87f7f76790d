import test from "ava";
import { decodeTextFile } from "../../../src/util/text/decode-text-file.ts";

const TEXT = "a: Zürich\r\nb: 東京 🚀\r\n";

test("a byte order mark selects the encoding, and is removed", (t) => {
  const marked = `\ufeff${TEXT}`;
  const files = [Buffer.from(TEXT), Buffer.from(marked), Buffer.from(marked, "utf16le"), Buffer.from(marked, "utf16le").swap16()];
  for (const file of files) t.is(decodeTextFile(file), TEXT);
});

test("a replacement character in valid UTF-8 is text", (t) => {
  t.is(decodeTextFile(Buffer.from("a\ufffd")), "a\ufffd");
});

test("a file in another encoding is refused with the line and the cause", (t) => {
  const cases: [Buffer, RegExp][] = [
    [Buffer.from("a\rb\r\nZürich", "latin1"), /line 3 has characters of another encoding/],
    [Buffer.from(TEXT, "utf16le"), /line 1 has a NUL character.*UTF-16 without a byte order mark/],
    [Buffer.from(TEXT, "utf16le").swap16(), /line 1 has a NUL character/],
    [Buffer.from("\ufeffa\nb", "utf16le").subarray(0, -1), /line 2 has characters of another encoding/],
  ];
  for (const [file, message] of cases) t.throws(() => decodeTextFile(file), { code: "invalid", message });
});
