/** Every test names a mock on loopback. None may use a provider's default address. */
import test from "ava";
import { AwsProvider } from "../../../src/cli/cloud/aws.ts";
import { applyInstance, providerOf, watchPreemption, withInstanceMetadata } from "../../../src/cli/cloud/cloud.ts";
import { GceProvider } from "../../../src/cli/cloud/gce.ts";
import { agentOptions, checkAgent } from "../../../src/cli/config/agent-options.ts";
import { compile } from "../../../src/cli/config/compile.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { MockMetadata } from "../../support/fakes/cloud-metadata.ts";
import { eventually } from "../../support/time/eventually.ts";

const signal = new AbortController().signal;
const context = { log: { info() {}, warn() {} }, signal, clock: { ...systemClock, after: (_, act) => systemClock.after(1, act) } };
const status = (code, headers) => (_, response) => response.writeHead(code, headers).end();

const configure = (flags) => compile(agentOptions, { flags }, checkAgent).values;
const read = (cloud, mock) => withInstanceMetadata(configure({ cloud, cloudMetadataUrl: mock.url }), context);

test("an agent on EC2 gets its domain, address and attributes with one IMDSv2 token", async (t) => {
  await using mock = await MockMetadata.start("aws");
  t.like(await read("aws", mock), {
    domain: "eu-west-1/eu-west-1b",
    advertiseHost: "127.0.0.7",
    attributes: "cloud:aws;instance_type:m7g.large;preemptible:true",
  });
  t.is(mock.tokens.size, 1);
  Object.assign(mock.values, { "local-ipv4": undefined, ipv6: "::1", "instance-life-cycle": "on-demand" });
  t.like(await read("aws", mock), { advertiseHost: "::1", attributes: "cloud:aws;instance_type:m7g.large;preemptible:false" });
});

test("an agent on Compute Engine gets its domain, address and attributes", async (t) => {
  await using mock = await MockMetadata.start("gce");
  t.like(await read("gce", mock), {
    domain: "europe-west1/europe-west1-b",
    advertiseHost: "127.0.0.8",
    attributes: "cloud:gce;instance_type:e2-medium;preemptible:true",
  });
});

test("no metadata is read without --cloud", async (t) => {
  await using mock = await MockMetadata.start("aws");
  const config = { ...configure({}), cloudMetadataUrl: mock.url };
  t.is(await withInstanceMetadata(config, context), config);
  t.deepEqual(mock.requests, []);
  t.throws(() => configure({ cloudMetadataUrl: mock.url }), { message: /cloud-metadata-url requires cloud/ });
  t.throws(() => configure({ cloud: "aws", cloudMetadataUrl: `${mock.url}/latest` }), { message: /must have the form http:\/\/host/ });
});

test("configured values take precedence over the metadata", (t) => {
  const instance = { region: "r", zone: "z", type: "t", address: "127.0.0.7", preemptible: false };
  const config = configure({ cloud: "aws", domain: "eu/rack1", advertiseHost: "host1", attributes: "instance_type:big;rack:1;" });
  t.like(applyInstance(config, instance), {
    domain: "eu/rack1",
    advertiseHost: "host1",
    attributes: "instance_type:big;rack:1;cloud:aws;preemptible:false",
  });
  t.is(applyInstance(configure({ cloud: "aws", ip: "127.0.0.1" }), instance).advertiseHost, undefined);
});

test("throttling, server errors and broken connections are retried a bounded number of times", async (t) => {
  await using mock = await MockMetadata.start("gce");
  mock.faults.push(status(429), status(503), (request) => request.socket.destroy());
  t.is((await read("gce", mock)).domain, "europe-west1/europe-west1-b");
  mock.faults.push(...Array.from({ length: 10 }, () => status(503)));
  await t.throwsAsync(read("gce", mock), { code: "unavailable", message: /instance\/zone responded with status 503/ });
  t.is(mock.faults.length, 4);
});

test("an unusable response stops the start and names its cause", async (t) => {
  await using aws = await MockMetadata.start("aws");
  await using other = await MockMetadata.start("aws");
  await using gce = await MockMetadata.start("gce");
  for (const [cloud, mock, fault, message] of [
    ["aws", aws, status(403), /turned off for this instance/],
    ["aws", aws, status(307, { location: `${other.url}/latest/api/token` }), /status 307/],
    ["aws", aws, (_, response) => response.end("x".repeat(100_000)), /more than 4096 bytes/],
    ["gce", gce, (_, response) => response.end("projects/1/zones/a-b"), /lacks the header Metadata-Flavor/],
  ]) {
    mock.faults.push(fault);
    await t.throwsAsync(read(cloud, mock), { code: "invalid", message });
  }
  t.deepEqual(other.requests, []);
  aws.values["instance-type"] = "big;trusted:true";
  await t.throwsAsync(read("aws", aws), { message: /instance-type responded with an unexpected value/ });
});

test("an EC2 notice gives the time until the interruption, and an expired token is replaced", async (t) => {
  await using mock = await MockMetadata.start("aws");
  const provider = new AwsProvider(mock.url, () => Date.parse("2030-01-01T08:20:30Z"));
  t.is(await provider.preemption(signal), undefined);
  mock.tokens.clear();
  for (const [time, remainingMs] of [
    ["08:22:00", 90_000],
    ["08:00:00", 0],
    ["09:00:00", 120_000],
  ]) {
    mock.set("spot/instance-action", JSON.stringify({ action: "terminate", time: `2030-01-01T${time}Z` }));
    t.is(await provider.preemption(signal), remainingMs);
  }
  t.is(mock.tokens.size, 1);
});

test("the watch on Compute Engine uses a long poll, survives errors, and reports each change once", async (t) => {
  await using mock = await MockMetadata.start("gce");
  const [changes, warnings, stop] = [[], [], new AbortController()];
  const log = { info() {}, warn: (message) => warnings.push(message) };
  mock.faults.push(status(503), status(503));
  const watching = watchPreemption(new GceProvider(mock.url), (ms) => changes.push(ms), { ...context, log, signal: stop.signal });
  for (const value of ["FALSE", "TRUE", "TRUE", "FALSE"]) {
    await eventually("a long poll", () => mock.waiting === 1);
    mock.set("preempted", value);
  }
  await eventually("a long poll", () => mock.waiting === 1);
  stop.abort();
  await watching;
  t.deepEqual(changes, [undefined, 30_000, undefined]);
  t.deepEqual(warnings, ["cannot read preemption notices from the instance metadata", "the cloud is about to stop this host: draining this agent"]);
});

test("the length of Compute Engine's preemption notice is an option", async (t) => {
  await using mock = await MockMetadata.start("gce");
  mock.set("preempted", "TRUE");
  const { preemptionNotice } = compile(agentOptions, { flags: { preemptionNotice: "120s" } }).values;
  t.is(await providerOf({ cloud: "gce", cloudMetadataUrl: mock.url, preemptionNotice }).preemption(context.signal), 120_000);
});
