/** Sets kernel parameters in the namespaces of a container. The runtime refuses a parameter whose namespace is the host's. */
import { namespaceOfSysctl } from "../../../core/model/containers/sysctls.ts";
import type { Isolator } from "./configuration.ts";

export const sysctls: Isolator = ({ linux }, { container: { sysctls: wanted = [] } }) => {
  for (const { name, value } of wanted) (linux.sysctl ??= {})[name] = value;
  const needsUts = wanted.some(({ name }) => namespaceOfSysctl(name) === "uts");
  if (needsUts && !linux.namespaces.some(({ type }) => type === "uts")) linux.namespaces.push({ type: "uts" });
};
