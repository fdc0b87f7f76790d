import test from "ava";
import { hostPort, isAnyAddress, isHost, parseHostPort, readAddress } from "../../../../src/core/model/network/host-port.ts";

test("2.18 only what can be dialled is an address", (t) => {
  t.deepEqual(parseHostPort("m1.example:6050"), { host: "m1.example", port: 6050 });
  t.deepEqual(parseHostPort("[::1]:6050"), { host: "::1", port: 6050 });
  const none = ["", ":1", "m1", "m1:", "m1:0", "m1:65536", "m1:1x", "::1:6050", "örtlich:1", "a b:1", "a\n:1", "\0:1", "http://a:1", "unix:/a:1", "[::1", "a,b:1", `${"a".repeat(254)}:1`];
  for (const address of none) t.is(parseHostPort(address), undefined, address);
});

test("an IPv6 address gets brackets where a port follows", (t) => {
  t.is(hostPort("::1", 1), "[::1]:1");
  t.is(hostPort("[::1]", 1), "[::1]:1");
  t.is(hostPort("10.0.0.1", 1), "10.0.0.1:1");
  t.true(isHost("host_1.example."));
});

test("addresses are read as people write them, or it is said what is wrong", (t) => {
  const read = (text: string): string => {
    const checked = readAddress(text, 7, ["http"]);
    return checked.ok ? checked.value : checked.error;
  };
  const same = { "m1": "m1:7", "m1:8": "m1:8", "http://m1": "m1:7", "HTTP://m1:8/": "m1:8", "::1": "[::1]:7", "[::1]": "[::1]:7", "[::1]:8": "[::1]:8", "fd00::5": "[fd00::5]:7" };
  for (const [text, address] of Object.entries(same)) t.is(read(text), address);
  const wrong = { "": /host:port$/, "https://m1": /https:\/\/ is not supported/, "m1:0": /between 1 and 65535/, "m1:": /between/, "m1/x": /host:port$/, "::1:6050": /write \[::1\]:6050/, "örtlich:1": /write xn--rtlich-vxa instead/, "user@m1": /host:port$/ };
  for (const [text, why] of Object.entries(wrong)) t.regex(read(text), why, text);
});

test("whoever listens on every address is not dialled by that", (t) => {
  for (const host of ["0.0.0.0", "::", "[::]", "0:0:0:0:0:0:0:0", "0"]) t.true(isAnyAddress(host), host);
  for (const host of ["127.0.0.1", "::1", "m1", "10.0.0.0"]) t.false(isAnyAddress(host), host);
});
