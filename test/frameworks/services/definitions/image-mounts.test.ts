import test from "ava";
import { Volume_Mode } from "../../../../src/sdk/index.ts";
import { writeApp } from "../../../../src/frameworks/services/definitions/write-app.ts";
import { containerOf } from "../../../../src/frameworks/services/launch/container.ts";
import { checkLaunchable } from "../../../../src/frameworks/services/launch/launchable.ts";
import { app } from "../definitions.ts";

const DATA = { containerPath: "data", persistent: { size: 64 } };
const withVolumes = (volumes: object[], type = "DOCKER"): object => ({ container: { type, docker: { image: "app" }, volumes } });
const readSecret = (): undefined => undefined;

test("imagePath and fillFrom are stored, and launched as parameters that earlier agents refuse", (t) => {
  const shown = { containerPath: "/etc/app.conf", image: "files", imagePath: "/app.conf" };
  const service = app(withVolumes([DATA, shown, { containerPath: "/srv", hostPath: "data/srv", fillFrom: "seed" }]));
  t.deepEqual(app(JSON.parse(JSON.stringify(writeApp(service)))).container, service.container);
  checkLaunchable(service, readSecret);
  const { volumes, docker } = containerOf({
    app: service,
    taskId: "t",
    index: 0,
    version: "",
    host: "",
    hostPorts: [],
    readSecret,
    readPeer: () => "",
  })!;
  t.like(volumes, [{ containerPath: "/etc/app.conf", mode: Volume_Mode.RO, image: { docker: { name: "files" } } }, { hostPath: "data/srv" }]);
  t.deepEqual(docker!.parameters, [
    { key: "mesarch-image-path", value: '["/etc/app.conf","/app.conf"]' },
    { key: "mesarch-fill-from", value: '["/srv","seed"]' },
  ]);
});

test("a volume that no agent could fill or show is refused", (t) => {
  const filled = (hostPath: string): object => ({ containerPath: "/srv", hostPath, fillFrom: "seed" });
  for (const [fields, message] of [
    [withVolumes([DATA, filled("data")]), /directory inside a writable persistent volume/],
    [withVolumes([DATA, filled("/data/srv")]), /directory inside/],
    [withVolumes([DATA, filled("other/srv")]), /directory inside/],
    [withVolumes([{ ...DATA, mode: "RO" }, filled("data/srv")]), /directory inside/],
    [withVolumes([DATA, filled("data/srv")], "MESOS"), /type DOCKER/],
    [withVolumes([{ containerPath: "/srv", image: "files", mode: "RW" }]), /must be RO/],
    [withVolumes([{ containerPath: "/srv", image: "files", imagePath: "../x" }]), /must not contain/],
  ] as const) {
    t.throws(() => app(fields), { code: "invalid", message });
  }
});
