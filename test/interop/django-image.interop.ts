/** The image is built from the host's Debian Python, so the test needs no public image registry. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildImage, makeLayer, missingPrerequisite, TestRegistry } from "../agent/images/image-world.ts";
import { Runc } from "../support/hosts/host-programs.ts";
import { packagesOf, root } from "./example.ts";
import { testWebApplication } from "./web-application.ts";

const PYTHON = "/usr/bin/python3";
const LAYER = `chmod 755 .; mkdir app; mkdir -m 1777 tmp
  library=$(${PYTHON} -c 'import os; print(os.path.dirname(os.__file__))')
  shared=$(ldd ${PYTHON} $library/lib-dynload/*.so | grep -o '/[^ ]* (' | tr -d '(' | sort -u)
  tar -ch --exclude='config-3*' --exclude=test ${PYTHON} $library $shared | tar -x
  cp -R '${packagesOf("django")}/lib' '${root}/examples/django/app.py' app`;

let registry: TestRegistry | undefined;

testWebApplication(
  {
    name: "django",
    system: "Django from an image",
    version: "5.2",
    secured: true,
    programs: [],
    needs: {
      [`provide ${missingPrerequisite}`]: missingPrerequisite === undefined,
      "install runc": !Runc.missing,
      "install python3": existsSync(PYTHON),
    },
    cleanUp: () => registry?.[Symbol.asyncDispose](),
  },
  async (site) => {
    registry = await TestRegistry.start();
    const [layer] = await Promise.all([makeLayer(LAYER, ""), site.deploy("mariadb")]);
    const image = await registry.push("django", buildImage([layer], { Env: ["PATH=/usr/bin"] }));
    const definition = join(site.cluster.directory, "image.yaml");
    writeFileSync(definition, readFileSync(join(root, "examples/django/image.yaml"), "utf8").replace("registry.example/django-app:1", image));
    await site.command("service", "apply", definition, "--wait=15mins");
  },
);
