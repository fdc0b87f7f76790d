/** One owner's slow instances and lasting connections do not use up HAProxy's capacity. */
import { Agent, request } from "node:http";
import { connect } from "node:net";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { connectionCapacity } from "../../../src/ingress/capacity.ts";
import { eventually } from "../../support/time/eventually.ts";
import { LOOPBACK, openRig, service } from "./rig.ts";

test("an owner at its share gets 503 on all its routes until a request ends, and other owners are served", async (t) => {
  const rig = await openRig(t, { connectionCapacity: 40 });
  const [[port], instance] = [await freePorts(1), await rig.instance("served")];
  const of = (owner: string, ...routes) => ({ ...service(routes, instance), owner });
  const ads = { "/slow": of("ads", "slow.test", port), "/chat": of("ads", "chat.test") };
  await rig.apply(ads);
  await rig.apply({ ...ads, "/pay": of("pay", "pay.test"), "/new": of("new", "new.test") });

  const [lasting] = [await rig.webSocket("chat.test"), await rig.webSocket("any", port)];
  // A write counts twice.
  const slow = Array.from({ length: 24 }, (_, i) => rig.get("slow.test/hold", { method: i < 10 ? "POST" : "GET" }));
  await eventually("24 held requests", () => rig.held.length === 24);
  const refused = await rig.request("chat.test", { agent: new Agent({ keepAlive: true }) });
  t.like(refused, {
    status: 503,
    body: `the owner of this service has too many open requests\nrequest id: ${refused.headers["x-request-id"]}\n`,
    headers: { connection: "close" },
  });
  const socket = connect(port, LOOPBACK).on("error", () => {});
  await new Promise((closed) => socket.resume().once("close", closed));

  await Promise.all([rig.webSocket("pay.test"), rig.webSocket("pay.test")]);
  t.deepEqual([await rig.get("pay.test"), await rig.get("new.test")], [503, "served"]);
  t.is(await lasting.echo("still open"), "still open");

  for (const response of rig.held) response.end("done");
  t.deepEqual(new Set(await Promise.all(slow)), new Set(["done"]));
  await eventually("room for ads", async () => (await rig.get("chat.test")) === "served");
});

test("an owner's unfinished uploads do not take more of HAProxy's connections than its share", async (t) => {
  const rig = await openRig(t, { connectionCapacity: 40 });
  const instance = await rig.instance("served");
  const of = (owner: string) => ({ ...service([`${owner}.test`], instance), owner });
  await rig.apply({ "/ads": of("ads"), "/pay": of("pay") });
  let isRefused = false;
  for (let count = 1; !isRefused; count++) {
    const upload = request({
      host: LOOPBACK,
      port: rig.options.httpPort,
      path: "/hold",
      method: "POST",
      headers: { host: "ads.test" },
      agent: false,
    });
    t.teardown(() => upload.destroy());
    upload.on("error", () => {}).on("response", ({ statusCode }) => (isRefused = statusCode === 503));
    upload.flushHeaders();
    await eventually("a held or refused upload", () => isRefused || rig.held.length === count);
  }
  await eventually("at most 40 connections", async () => {
    const frontends = await rig.haproxy.control.stats({ of: "frontends", columns: ["scur"] });
    return frontends.reduce((sum, { scur }) => sum + scur, 0) <= 40;
  });
  t.deepEqual([await rig.get("pay.test"), rig.held.length >= 10], ["served", true]);
  t.notRegex(String(Object.keys(rig.held[0].req.headers)), /mesarch/);
});

test("the only owner has no share", async (t) => {
  const rig = await openRig(t, { connectionCapacity: 10 });
  await rig.apply({ "/web": { ...service(["web.test"], await rig.instance("served")), owner: "ads" } });
  for (let i = 0; i < 12; i++) await rig.webSocket("web.test");
  t.is(await rig.get("web.test"), "served");
});

test("the capacity follows the descriptors or the memory, whichever runs out first", (t) => {
  const capacity = (descriptors: number, gibibytes: number) => connectionCapacity({ descriptors, memoryBytes: gibibytes * 2 ** 30 }, 65_536);
  t.deepEqual([capacity(10_000, 64), capacity(Infinity, 64), capacity(Infinity, 2)], [4_500, 45_000, 8_192]);
});
