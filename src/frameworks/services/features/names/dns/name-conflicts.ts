/** The ways in which the names of two different service ids can overlap. */
import { ancestorsOf, ROOT } from "../../../definitions/ids.ts";

/** Returns `web.shop` for `0.web.shop` and `standby.web.shop`, which are also names of that service. */
export function baseNameOf(name: string): string | undefined {
  return /^(?:\d{1,6}|standby)\.(.+)$/s.exec(name)?.[1];
}

/** The groups that contain the name but not the id, because the id has dots: `/shop` for `/web.shop`. */
export function impliedGroupsOf(id: string, name: string): string[] {
  const own = ancestorsOf(id);
  return ancestorsOf(`/${name.split(".").reverse().join("/")}`).filter((group) => group !== ROOT && !own.includes(group));
}
