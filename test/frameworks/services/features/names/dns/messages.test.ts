/** The bytes of DNS responses. */
import test from "ava";
import dns from "dns-packet";
import * as fc from "fast-check";
import { resolve } from "../../../../../../src/frameworks/services/features/names/dns/answers.ts";
import { respond } from "../../../../../../src/frameworks/services/features/names/dns/messages.ts";
import { runs } from "../../../../../support/property-runs.ts";

const EDNS = { type: "OPT", name: ".", udpPayloadSize: 4_096 };

/** The service `n25` has 25 instances. */
async function lookUp(name: string) {
  if (name === "broken") throw new Error("no instance is active");
  if (!/^n\d+$/.test(name)) return {};
  const addresses = Array.from({ length: Number(name.slice(1)) }, (_, i) => `10.0.0.${100 + i}`);
  return { instances: addresses.map((address, index) => ({ index, isReady: true, address, ports: [{ protocols: ["tcp"], address, port: 80 }] })) };
}

const query = (name, type = "A", more = {}) => dns.encode({ id: 7, type: "query", questions: [{ name, type }], ...more });

async function send(message: Buffer, isTcp = false) {
  const bytes = await respond(message, isTcp, (question) => resolve(question, { domains: ["svc.test"], server: "10.9.9.9", lookUp }));
  return bytes && { ...dns.decode(bytes), bytes };
}

test("a zone has an SOA record, and an NS record with its address", async (t) => {
  const server = "10-9-9-9.addr.svc.test";
  t.like(await send(query("svc.test", "SOA")), { flag_aa: true, answers: [{ type: "SOA", name: "svc.test", data: { mname: server } }] });
  t.like(await send(query("svc.test", "NS")), { answers: [{ data: server }], additionals: [{ name: server, data: "10.9.9.9" }] });
});

test("every negative answer has the zone's SOA record, which lets resolvers cache it for one second", async (t) => {
  const authorities = [{ type: "SOA", name: "svc.test", ttl: 1, data: { minimum: 1 } }];
  t.like(await send(query("a.none.svc.test")), { rcode: "NXDOMAIN", flag_aa: true, authorities });
  for (const message of [query("svc.test"), query("n0.svc.test"), ...["AAAA", "SOA", "NS", "UNKNOWN_65"].map((type) => query("n1.svc.test", type))])
    t.like(await send(message), { rcode: "NOERROR", flag_aa: true, answers: { length: 0 }, authorities });
});

test("every response to an EDNS query has an OPT record, with the DO flag but no unknown flag or option", async (t) => {
  const additionals = [{ ...EDNS, flags: 0xffff, options: [{ code: 100, data: Buffer.from("x") }] }];
  for (const [rcode, message] of [
    ["NOERROR", query("n100.svc.test", "SRV", { additionals })],
    ["NXDOMAIN", query("none.svc.test", "A", { additionals })],
    ["REFUSED", query("example.test", "A", { additionals })],
    ["REFUSED", query("svc.test", "AXFR", { additionals })],
    ["SERVFAIL", query("broken.svc.test", "A", { additionals })],
    ["NOTIMP", query("svc.test", "SOA", { additionals, flags: 5 << 11 })],
    ["FORMERR", query("", "A", { additionals, questions: [] })],
    ["FORMERR", query("svc.test", "A", { additionals: [...additionals, EDNS] })],
  ]) {
    t.like(await send(message), { rcode, additionals: [{ udpPayloadSize: 1_232, extendedRcode: 0, flags: dns.DNSSEC_OK, options: { length: 0 } }] });
  }
  t.deepEqual((await send(query("n1.svc.test"))).additionals, []);
});

test("an unknown EDNS version gets BADVERS, and an incomplete record FORMERR", async (t) => {
  const message = query("n1.svc.test", "A", { additionals: [{ ...EDNS, ednsVersion: 1 }] });
  t.like(await send(message), { rcode: "NOERROR", flag_aa: false, answers: { length: 0 }, additionals: [{ extendedRcode: 1, ednsVersion: 0 }] });
  t.like(await send(message.subarray(0, -3)), { rcode: "FORMERR" });
});

test("names are compressed, and a truncated response has as many records as fit", async (t) => {
  t.like(await send(query("n30.svc.test")), { flag_tc: false, answers: { length: 30 } });
  t.like(await send(query("n31.svc.test")), { flag_tc: true, answers: { length: 30 } });
  t.like(await send(query("n99.svc.test", "A", { additionals: [EDNS] })), { flag_tc: true, answers: { length: 74 } });
  t.like(await send(query("n99.svc.test", "A", { additionals: [{ ...EDNS, udpPayloadSize: 1 }] })), { answers: { length: 29 } });
});

test("the targets of SRV records are not compressed, and their addresses are left out without truncation", async (t) => {
  const { answers, additionals, bytes } = await send(query("n100.svc.test", "SRV"), true);
  t.is(bytes.toString("latin1").split("\x04addr\x03svc\x04test\0").length - 1, 100);
  t.deepEqual(
    additionals.map(({ name }) => name),
    answers.map(({ data }) => data.target),
  );
  t.like(await send(query("n10.svc.test", "SRV")), { flag_tc: false, answers: { length: 10 }, additionals: { length: 2 } });
});

test("the question is returned byte for byte, and a dot inside a label separates nothing", async (t) => {
  const withByte = (offset, value) => query("0xN1.sVc.test").fill(value, offset, offset + 1);
  for (const [rcode, message] of [
    ["NOERROR", query("0.N1.sVc.test")],
    ["NXDOMAIN", withByte(14, ".")],
    ["NXDOMAIN", withByte(14, 0xff)],
    ["REFUSED", withByte(30, 77)],
  ]) {
    const response = await send(message);
    t.deepEqual([response.rcode, response.bytes.subarray(12, message.length)], [rcode, message.subarray(12)]);
  }
});

test("a damaged query gets a valid response within the size limit, or none", async (t) => {
  const valid = query("n50.svc.test", "SRV", { additionals: [EDNS] });
  const damage = fc.array(fc.tuple(fc.nat(valid.length - 1), fc.nat(255)), { maxLength: 3 });
  const property = fc.property(damage, async (changes) => {
    const message = Buffer.from(valid);
    for (const [offset, value] of changes) message[offset] = value;
    return ((await send(message))?.bytes.length ?? 0) <= 1_232;
  });
  await t.notThrowsAsync(fc.assert(property, runs(300)));
});
