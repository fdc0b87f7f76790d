import test from "ava";
import { dockerParameterName } from "../../../../src/core/model/containers/docker-parameter-name.ts";

test("every spelling of a Docker parameter has the same long name", (t) => {
  for (const key of ["env", "e", "-e", "--env", "-env", "--e", "---env"]) t.is(dockerParameterName(key), "env", key);
});

test("an unknown key keeps its name, even if objects have a property of that name", (t) => {
  t.deepEqual(["--gpus", "constructor", undefined].map(dockerParameterName), ["gpus", "constructor", ""]);
});
