import test from "ava";
import { parametersOf, translate } from "./project.ts";

const project = (services: string, options = "size=64m,uid=1000,mode=0750") =>
  translate(`services: { ${services} }\nvolumes: { run: { driver_opts: { type: tmpfs, device: tmpfs, o: "${options}" } } }`);

test("a tmpfs volume with one mount is a tmpfs, and stores nothing", (t) => {
  const { apps, warnings } = project("web: { image: a, volumes: [run:/run/web] }");
  t.true(parametersOf(apps.web).includes("tmpfs=/run/web:exec,size=64m,uid=1000,mode=0750"));
  t.deepEqual([apps.web.container.volumes, warnings], [[], []]);
  t.throws(() => project("web: { image: a, volumes: [run:/run/web] }", "huge=always"), { message: /volumes.run.driver_opts: .*size=64m/ });
  t.throws(() => project("web: { image: a, volumes: [run:/run/web] }", "uid=www"), { message: /driver_opts.o: .*is not a number/ });
});

test("a shared tmpfs volume is on disk, with its size, owner and mode, and a warning", (t) => {
  const { apps, warnings } = project("web: { image: a, volumes: [run:/run/web] }, proxy: { image: a, volumes: ['run:/sockets:ro'] }");
  t.like(apps.volumes.container.volumes, [{ persistent: { size: 64 } }]);
  t.true(parametersOf(apps.proxy).includes("annotation=mesarch.mount_access=750:1000:0:/sockets"));
  t.regex(warnings.join(), /run is a volume on disk, which keeps its files/);
});
