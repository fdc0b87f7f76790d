/** Every string and list of a task costs its agent linear time (13.7). */
import test from "ava";
import { withParameters } from "../../src/agent/runs/docker-parameters.ts";
import { MesarchError } from "../../src/util/base/errors.ts";
import { networksOf } from "../../src/core/agent/networks.ts";
import { readUri } from "../../src/core/model/fetch-uri.ts";
import { parseReference } from "../../src/core/model/images/image-reference.ts";
import { uriWithoutSecrets } from "../../src/util/base/redaction.ts";
import type { RunSpec } from "../../src/core/interfaces/containers.ts";
import { TaskInfo } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { AGENT, AgentWorld, RUNNING } from "../core/agent/agent-world.ts";
import { superlinearCost, TEXT_UNITS } from "../support/growth.ts";
import { fullTask } from "./examples.ts";
import { variantsOf } from "./message-variants.ts";

test("13.7 an agent accepts a task in linear time, whichever field is large", (t) => {
  const launching = (task: TaskInfo): (() => AgentWorld) => {
    const world = new AgentWorld();
    world.resources = "cpus:4;mem:1024;ports:[1-65535]";
    world.restart();
    const link = world.confirmed();
    return () => {
      link.launch(1, { task });
      networksOf(task.container!);
      return world;
    };
  };
  const world = launching(fullTask(AGENT))();
  world.run(1, RUNNING);
  t.is(world.take()[0], "start 1");
  for (const { path, kind, grow } of variantsOf(TaskInfo.$type, (each) => each === "executor")) {
    const cost = superlinearCost(kind === "text" ? 64_000 : 8_000, (size) => launching(grow(fullTask(AGENT), size, "/a")), 25);
    t.is(cost, undefined, `${kind} ${path}`);
  }
});

test("13.7 Docker parameters take linear time", (t) => {
  const container = { sandbox: "/s", workingDirectory: "/", volumes: [] };
  const spec = { runId: "r", command: { shell: true, value: "x" }, environment: {}, sandbox: "/s", container } as const;
  const values = {
    env: "A#=b",
    volume: "/a#:/b",
    "cap-add": "NET_ADMIN",
    "cap-drop": "KILL",
    ulimit: "nofile=#",
    tmpfs: "/t#",
    device: "/dev/d#",
    "cpu-shares": "2#",
  };
  const applying = (key: string, value: string, count: number): (() => RunSpec) => {
    const parameters = Array.from({ length: count }, (_, i) => ({ key, value: value.replace("#", String(i)) }));
    return () => withParameters(spec, parameters);
  };
  for (const [key, value] of Object.entries(values)) {
    const cost = superlinearCost(key === "env" ? 4_000 : 24_000, (count) => applying(key, value, count), 25);
    t.is(cost, undefined, key);
  }
  t.deepEqual(applying("env", values.env, 2)().environment, { A0: "b", A1: "b" });
});

const readers: Readonly<Record<string, (text: string) => unknown>> = {
  "an image reference": (text) => parseReference(text),
  "a URI": (text) => readUri({ value: `https://${text}` }, undefined),
  "an output file": (outputFile) => readUri({ value: "/file", outputFile }, undefined),
  "a URI that is redacted": (text) => uriWithoutSecrets(`https://${text}`),
};

for (const [name, read] of Object.entries(readers)) {
  test(`13.7 ${name} takes linear time`, (t) => {
    for (const unit of TEXT_UNITS) {
      const cost = superlinearCost(64_000, (size) => () => {
        try {
          read(`${unit.repeat(size / unit.length)}/!`);
        } catch (error) {
          if (!(error instanceof MesarchError)) throw error;
        }
      });
      t.is(cost, undefined, JSON.stringify(unit));
    }
  });
}
