/** Parses a Mesos ACL file. Unknown fields are errors, because ignoring a misspelled ACL would allow everyone. */
import { printable } from "../../util/base/printable.ts";
import type { Checked } from "../model/checked.ts";
import { readConfigTree, type ConfigNode } from "../model/config-node.ts";
import { type Acl, type AclName, aclObjects, type Acls, ENDPOINTS, type Entity } from "./acls.ts";

const NAMES = Object.keys(aclObjects) as AclName[];
/** The protobuf enum numbers are accepted as well as the names. */
const TYPES: Readonly<Record<string, Entity["type"]>> = { SOME: "some", ANY: "any", NONE: "none", 0: "some", 1: "any", 2: "none" };

export function readAcls(value: unknown): Checked<Acls> {
  return readConfigTree(value, (whole) => {
    const { permissive, ...lists } = whole.members(["permissive", ...NAMES]);
    const entries = NAMES.flatMap((name) => {
      const list = lists[name]?.items().map((entry) => aclOf(name, entry));
      return list === undefined ? [] : [[name, list] as const];
    });
    return { permissive: permissive?.isTrue() ?? true, entries: Object.fromEntries(entries) };
  });
}

function aclOf(name: AclName, entry: ConfigNode): Acl {
  const [member, about] = aclObjects[name];
  const given: { readonly [member: string]: ConfigNode | undefined } = entry.members(["principals", member]);
  const entity = (which: string): Entity => entityOf(given[which] ?? entry.fail(`${which} is missing`));
  const [principals, objects] = [entity("principals"), entity(member)];
  if (objects.type === "some") {
    if (about === undefined) given[member]!.fail("must have the type ANY or NONE: Mesos does not tell them apart");
    const foreign = member === "paths" ? objects.values.find((path) => !ENDPOINTS.includes(path)) : undefined;
    if (foreign !== undefined) given[member]!.fail(`"${printable(foreign)}" must be one of ${ENDPOINTS.join(", ")}`);
  }
  return { principals, objects };
}

function entityOf(written: ConfigNode): Entity {
  const { type: given, values } = written.members(["type", "values"]);
  const name = given?.text() ?? "SOME";
  const type = Object.hasOwn(TYPES, name) ? TYPES[name]! : given!.fail(`"${printable(name)}" must be SOME, ANY or NONE; put names in "values"`);
  return type === "some" ? { type, values: values?.items().map((each) => each.text()) ?? [] } : { type };
}
