/** The two images of the comparison. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { AppCluster } from "../../support/clusters/app-cluster/cluster.ts";
import { fileLayer } from "../../support/clusters/app-cluster/layers.ts";

const ACCOUNTS_AND_FILES = `mkdir -p etc m/filled m/uncopied m/declared m/anonymous home/app
  printf 'root:x:0:0::/root:/bin/sh\\napp:x:1234:1234::/home/app:/bin/sh\\n' > etc/passwd
  printf 'root:x:0:\\nwheel:x:10:root\\nstaff:x:50:\\nvideo:x:44:app\\napp:x:1234:\\n' > etc/group
  for name in filled uncopied declared anonymous; do echo image > m/$name/file; chmod 750 m/$name; chown -R 1234:50 m/$name; done`;

export async function pushImages(cluster: AppCluster): Promise<void> {
  const layers = [fileLayer({ "/probe": readFileSync(join(import.meta.dirname, "probe.sh"), "utf8") }), ACCOUNTS_AND_FILES];
  await cluster.pushImage("probe:1", layers, { Cmd: ["/probe"] });
  await cluster.pushImage("full:1", layers, {
    Entrypoint: ["/probe", "entry"],
    Cmd: ["command"],
    Env: ["PATH=/bin", "FROM_IMAGE=1"],
    User: "app",
    WorkingDir: "/home/app",
    Volumes: { "/m/declared": {} },
    StopSignal: "SIGWINCH",
    Healthcheck: { Test: ["CMD", "true"], StartInterval: 1e9 },
  });
}
