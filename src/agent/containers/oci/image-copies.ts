/**
 * Gives an empty volume the files, the owner and the mode that the image has at its mount point, as Docker does.
 *
 * The files are copied into the directory `.mesarch-copy` of the volume, and then moved up. A volume that has nothing else counts
 * as empty, so an interrupted copy is repeated.
 */
import type { RunContainer, RunVolume } from "../../../core/interfaces/run-container.ts";
import { quote } from "../monitor/launch-script.ts";
import type { ContainerUser } from "./configuration.ts";
import { VOLUME_FUNCTIONS } from "./docker-volumes.ts";

const DRAFT = ".mesarch-copy";
const MOVE_UP = `find ${DRAFT} -mindepth 1 -maxdepth 1 -exec mv -t . {} + && rmdir ${DRAFT}`;
const COPY_AS_ROOT = `rm -rf ${DRAFT} && copy_found ${DRAFT} && chown --reference=${DRAFT} . && chmod --reference=${DRAFT} . && ${MOVE_UP}`;

/**
 * Returns shell commands that need the container's root to be mounted at `root`.
 *
 * @param prepared the container's volumes, with their sources on the host.
 * @param restrictedUser writes the copy and owns it. A restricted run cannot change to the image's user, and may not write as root.
 */
export function imageCopyLines(container: RunContainer, prepared: readonly RunVolume[], root: string, restrictedUser?: ContainerUser): string[] {
  const targets = new Set(container.root && container.imageCopies);
  const volumes = prepared.filter(({ target }, at) => targets.has(target) && !container.volumes[at]!.source.startsWith("/"));
  const copy = restrictedUser === undefined ? COPY_AS_ROOT : copyAs(restrictedUser);
  const lines = volumes.map(
    ({ source, target }) => `(
  cd ${quote(source)} && entry=$(find . -mindepth 1 -maxdepth 1 ! -name ${DRAFT} -print -quit) || exit
  [ -z "$entry" ] || exit 0
  in_root ${quote(root)} ${quote(target)} || exit
  [ -d "$found" ] || exit 0
  ${copy}
)`,
  );
  return lines.length === 0 ? [] : [VOLUME_FUNCTIONS, ...lines];
}

function copyAs({ uid, gid }: ContainerUser): string {
  const unpack = `rm -rf ${DRAFT} && mkdir ${DRAFT} && tar -x -p -f - -C ${DRAFT} && ${MOVE_UP}`;
  return `tar -c -f - --mode=u+rwX,ug-s -C "$found" . | setpriv --reuid=${uid} --regid=${gid} --clear-groups sh -c ${quote(unpack)}`;
}
