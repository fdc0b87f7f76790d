import test from "ava";
import { proxyFor } from "../../../src/util/net/proxy.ts";

const proxyOf = (url: string, environment: Record<string, string>): string | undefined => proxyFor(new URL(url), environment)?.origin;

test("each scheme has its variable, in either case and with or without a scheme", (t) => {
  t.is(proxyOf("https://host", { https_proxy: "http://lower:1", HTTPS_PROXY: "http://upper:1" }), "http://lower:1");
  t.is(proxyOf("https://host", { HTTPS_PROXY: "proxy:3128" }), "http://proxy:3128");
  t.is(proxyOf("http://host", { http_proxy: "https://proxy" }), "https://proxy");
  t.is(proxyOf("https://host", { http_proxy: "http://proxy" }), undefined);
  t.is(proxyOf("https://host", { https_proxy: "socks5://proxy" }), undefined);
  for (const host of ["localhost", "127.0.0.2", "[::1]"]) t.is(proxyOf(`https://${host}`, { https_proxy: "proxy" }), undefined);
});

test("no_proxy exempts domains, ports, addresses and address ranges", (t) => {
  const cases: [exception: string, exempt: string, proxied: string][] = [
    ["Example.test", "a.example.test", "badexample.test"],
    [".example.test", "example.test", "example.test.other"],
    ["*.example.test", "a.b.example.test", "other.test"],
    ["other, host:5000", "host:5000", "host"],
    ["host:443", "host", "host:5000"],
    ["10.0.0.0/8", "10.2.3.4:5000", "11.2.3.4"],
    ["3.4,10.0.0.0/99,1.2.3.5", "1.2.3.5", "10.2.3.4"],
    ["fd00::/8", "[fd00::1]", "[fe00::1]"],
    ["fd00::1", "[fd00::1]:5000", "[fd00::2]"],
  ];
  for (const [exception, exempt, proxied] of cases) {
    const results = [exempt, proxied].map((host) => proxyOf(`https://${host}`, { https_proxy: "proxy", no_proxy: exception }));
    t.deepEqual(results, [undefined, "http://proxy"], exception);
  }
  t.is(proxyOf("https://host", { https_proxy: "proxy", NO_PROXY: "*" }), undefined);
});

test("an invalid proxy is reported without its value", (t) => {
  t.throws(() => proxyOf("https://host", { https_proxy: "http://ann:secret@:x" }), { message: "the variable https_proxy is not a URL" });
});
