import test from "ava";
import { withListenAddress } from "../../../src/cli/daemons/listen-address.ts";

const [V4, V6] = ["192.0.2.1", "2001:db8::1"];

for (const [name, addresses, more, origin, expected] of [
  ["only IPv4", [V4], { requireSecurity: true }, "default", "0.0.0.0"],
  ["another host", [], {}, "default", "0.0.0.0"],
  ["only IPv6", [V6], {}, "default", "::"],
  ["only IPv6, but --ip is set", [V6], {}, "flag --ip", "0.0.0.0"],
  ["both families, and it is secured", [V4, V6], { requireSecurity: true }, "default", "::"],
  ["both families, and it is open", [V4, V6], { requireSecurity: false }, "default", "0.0.0.0"],
] as const) {
  test(`a daemon listens on ${expected} if its name leads to ${name}`, async (t) => {
    const compiled = { values: { ip: "0.0.0.0", advertiseHost: "h1.example", ...more }, origins: { ip: origin } };
    t.like(await withListenAddress(compiled, async () => addresses), { ip: expected, isIpv6Implied: expected === "::" || undefined });
  });
}
