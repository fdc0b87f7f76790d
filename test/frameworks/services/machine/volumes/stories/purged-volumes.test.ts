/** Stories in which the user purges kept volumes. */
import test from "ava";
import { play, type Step } from "./story.ts";

test("I72 a purged volume is destroyed when the instance without a record that uses it ends, also after more than a minute", (t) => {
  const steps: Step[] = [
    ["switch off the writer", 10, 1],
    ["recover", 3, 12],
    ["switch all on", 6, 6],
    ["restore etcd", 12, 15],
    ["apply again", 10, 12],
    ["purge", 7, 45],
    ["wait half seconds", 0, 45],
    ["switch back", 0, 12],
  ];
  let purged: string[] | undefined;
  const fault = play({ recoversAutomatically: false, hasBackups: false, hasEarlyBackup: true, steps }, undefined, (_, world) => {
    purged = world.volumes.flatMap(({ id }) => (world.requested.has(id) ? [id] : []));
  });
  t.is(fault, undefined);
  t.deepEqual(purged, []);
});
