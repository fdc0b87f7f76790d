/** Clients written for Apache Mesos run unmodified and survive leader failures. */
import { userInfo } from "node:os";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { Event } from "../../../src/wire/gen/mesos/v1/master/master.ts";
import { decodeJson } from "../../../src/wire/json/index.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Clients } from "../../support/existing-clients.ts";
import { leadershipEndings } from "../../support/clusters/leadership-endings.ts";
import { MesosSubscriber } from "../../support/mesos-subscriber.ts";
import { XmlHttpRequest } from "../../support/fakes/xml-http-request.ts";
import { shared } from "./cluster.ts";

const nextEmitted = (emitter, event) => new Promise((resolve) => emitter.once(event, resolve));

test.serial.skipIf(Clients.missing)("mesos-framework runs each task once while two leaders die, and @dcos/mesos-client sees it", async (t) => {
  const cluster = shared();
  const [grpcPort, port] = await freePorts(2);
  // Masters become leader in the order in which they joined, so the relay is the last to lead.
  const relay = cluster.member("relay", grpcPort, [`--http-port=${port}`, "--http-relay"]).start();
  t.teardown(() => relay.end("SIGKILL"));
  await eventually("three masters", async () => (await cluster.operator.status()).masters === 3);

  const operator = followState(`http://127.0.0.1:${port}/api/v1`);
  t.teardown(() => operator.stop());
  const ids = ["a", "b", "c", "d"];
  const scheduler = framework(cluster, port, ids);
  t.teardown(() => scheduler.httpRequest.destroy());
  await nextEmitted(scheduler, "ready");
  scheduler.subscribe();

  // Accepted tasks run. A task whose ACCEPT got no response is relaunched only if it is not running.
  await nextEmitted(scheduler, "sent_accept");
  const again = nextEmitted(scheduler, "subscribed");
  await cluster.kill(await cluster.leader());
  await again;
  await cluster.witnesses.started(ids);
  await eventually("the operator sees four tasks", () => operator.known.tasks.size === ids.length);

  const next = await cluster.leader();
  const oneMore = nextEmitted(scheduler, "subscribed");
  cluster.witnesses.end("a");
  await cluster.kill(next);
  await oneMore;
  t.deepEqual(await cluster.witnesses.disturbed(["b", "c", "d"]), []);
  for (const id of ids) cluster.witnesses.end(id);
  // The framework forgets finished tasks and relaunches lost ones.
  await eventually("the end of all tasks", () => scheduler.launchedTasks.length === 0);
  await eventually("the operator sees no tasks", () => operator.known.tasks.size === 0);
  t.deepEqual(scheduler.pendingTasks, []);
  t.deepEqual(
    ids.map((id) => cluster.witnesses.starts(id).length),
    [1, 1, 1, 1],
  );
  t.deepEqual(operator.known.inconsistencies, []);
  t.is(operator.subscriptions, 3);
});

// `mesos-framework` gives up when there is no leader for 2 s.
for (const [name, end] of Object.entries(leadershipEndings).filter(([each]) => each !== "loss of etcd")) {
  test.serial.skipIf(Clients.missing)(`mesos-framework and @dcos/mesos-client subscribe again through a relay after ${name}`, async (t) => {
    const cluster = shared();
    const [grpcPort, port] = await freePorts(2);
    const relay = cluster.member("relay", grpcPort, [`--http-port=${port}`, "--http-relay"]).start();
    t.teardown(() => relay.end("SIGTERM"));
    await eventually("three masters", async () => (await cluster.operator.status()).masters === 3);
    const operator = followState(`http://127.0.0.1:${port}/api/v1`);
    t.teardown(() => operator.stop());
    const scheduler = framework(cluster, port, []);
    t.teardown(() => scheduler.httpRequest.destroy());
    await nextEmitted(scheduler, "ready");
    scheduler.subscribe();
    const first = await nextEmitted(scheduler, "subscribed");
    await eventually("the operator's snapshot", () => operator.subscriptions === 1);

    const again = nextEmitted(scheduler, "subscribed");
    await end(cluster, await cluster.leader());
    t.is((await again).frameworkId, first.frameworkId);
    await eventually("the operator's second snapshot", () => operator.subscriptions === 2);
  });
}

/** Creates a scheduler with the npm package `mesos-framework`. */
function framework(cluster, port, ids) {
  const { Mesos, Scheduler } = Clients.require("mesos-framework");
  const { CommandInfo } = Mesos.getMesos();
  const task = (id) => {
    const { value, environment } = cluster.witnesses.task(id).command;
    const variables = environment.variables.map((variable) => ({ name: variable.name, value: variable.value }));
    return { commandInfo: new CommandInfo({ value, environment: { variables } }), resources: { cpus: 0.1, mem: 16, disk: 0, ports: 1 } };
  };
  const scheduler = new Scheduler({
    user: userInfo().username,
    masterUrl: "127.0.0.1",
    port,
    masterConnectionTimeout: 30,
    tasks: Object.fromEntries(ids.map((id) => [id, task(id)])),
    logging: { path: cluster.directory, fileName: "framework.log" },
  });
  scheduler.logger.transports.console.silent = true;
  // The scheduler recovers from errors by itself.
  scheduler.on("error", () => {});
  const subscribe = scheduler.subscribe.bind(scheduler);
  scheduler.subscribe = () => {
    subscribe();
    scheduler.httpRequest.prependListener("response", separateRecords);
  };
  return scheduler;
}

/** `mesos-framework` needs one `data` event for each chunk, as in Node 24. The client of Node 26 merges the chunks that it reads together. */
function separateRecords(response) {
  const emit = response.emit.bind(response);
  response.emit = (event, ...args) => {
    if (event !== "data") return emit(event, ...args);
    for (const record of String(args[0]).split(/(?<=\})(?=\d+\n)/)) emit(event, record);
    return true;
  };
}

/** Tracks the cluster state with the npm package `@dcos/mesos-client`, and subscribes again whenever the stream ends. */
function followState(url) {
  globalThis.XMLHttpRequest = XmlHttpRequest;
  const { stream } = Clients.require("@dcos/mesos-client");
  let subscription;
  const followed = {
    known: new MesosSubscriber(),
    subscriptions: 0,
    stop: () => subscription.unsubscribe(),
  };
  const follow = () => {
    const onRecord = (record) => {
      const event = decodeJson(Event, record);
      if (event.subscribed !== undefined) {
        followed.known = new MesosSubscriber();
        followed.subscriptions += 1;
      }
      followed.known.receive(event);
    };
    subscription = stream({ type: "SUBSCRIBE" }, url).subscribe(onRecord, follow, follow);
  };
  follow();
  return followed;
}
