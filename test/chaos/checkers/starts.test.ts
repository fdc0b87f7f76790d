import test from "ava";
import { strandedInstances } from "../../../chaos/checkers/starts.ts";

function findings(instance: object, hasRoom: boolean = true): string[] {
  const hosts = [
    { agent: "full", hasRoom: false },
    { agent: "empty", hasRoom },
  ];
  return strandedInstances({ hosts, instances: [{ service: "/web", isRunning: false, dataOn: [], ...instance }] });
}

test("I92: an instance that does not run beside a host with room is a violation, also if its data is there", (t) => {
  for (const dataOn of [[], ["empty"]]) t.deepEqual(findings({ dataOn }), ["/web does not run, although it fits on empty"]);
});

test("I92: an instance may wait for room, and for data on a host that is full or gone", (t) => {
  t.deepEqual([findings({ isRunning: true }), findings({}, false), findings({ dataOn: ["full"] }), findings({ dataOn: ["gone"] })], [[], [], [], []]);
});
