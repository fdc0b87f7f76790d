/**
 * Gives an empty volume the files, the owner and the mode that the image has at its mount point, as Docker does.
 *
 * The files are copied into the directory `.mesarch-copy` of the volume. A volume that has nothing else counts as empty, so an
 * interrupted copy is repeated. The complete copy is renamed to `.mesarch-copied`, and its files are moved up, by the next start if need be.
 * Containers that share the volume take turns by a lock on its directory.
 */
import type { RunContainer, RunVolume } from "../../../core/interfaces/run-container.ts";
import { quote } from "../monitor/launch-script.ts";
import type { ContainerUser } from "./configuration.ts";
import { VOLUME_FUNCTIONS } from "./docker-volumes.ts";
import { bindWithoutLinks } from "./mount-line.ts";
import { orFail } from "./volume-sources.ts";

const DRAFT = ".mesarch-copy";
const COMPLETE = ".mesarch-copied";
const MOVE_UP = `find ${COMPLETE} -mindepth 1 -maxdepth 1 -exec mv -t . {} + && rmdir ${COMPLETE}`;
const FINISH = `mv -T ${DRAFT} ${COMPLETE} && ${MOVE_UP}`;
/** Programs may lock their data directory themselves, so the lock is taken only if there is something to do. */
const EXIT_IF_USED = `entry=$(find . -mindepth 1 -maxdepth 1 ! -name ${DRAFT} -print -quit) || exit
  [ -z "$entry" ] || [ -d ${COMPLETE} ] || exit 0`;
const LOCK_SECONDS = 600;
const COPY_AS_ROOT = `rm -rf ${DRAFT} && copy_found ${DRAFT} && chown --reference=${DRAFT} . && chmod --reference=${DRAFT} . && ${FINISH}`;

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
  const resume = restrictedUser === undefined ? MOVE_UP : runAs(restrictedUser, MOVE_UP);
  const lines = volumes.map(
    ({ source, target, isShared }) => `(
  cd ${quote(source)} || exit
  ${EXIT_IF_USED}
  in_root ${quote(root)} ${quote(target)} || exit
  ${isShared === true ? enterShared(source) : ":"} || exit
  ${EXIT_IF_USED}
  [ ! -d ${COMPLETE} ] || { ${resume}; exit; }
  [ -d "$found" ] || exit 0
  ${isShared === true && restrictedUser !== undefined ? `chown ${restrictedUser.uid}:${restrictedUser.gid} . && ` : ""}${copy}
)`,
  );
  return lines.length === 0 ? [] : [VOLUME_FUNCTIONS, ...lines];
}

function enterShared(source: string): string {
  const lock = orFail(`flock -w ${LOCK_SECONDS} 9`, "another container keeps an empty shared volume locked");
  return `${bindWithoutLinks(source, source)} && trap ${quote(`umount -l ${quote(source)}`)} EXIT && cd ${quote(source)} && exec 9< . && ${lock}`;
}

function runAs({ uid, gid }: ContainerUser, script: string): string {
  return `setpriv --reuid=${uid} --regid=${gid} --clear-groups sh -c ${quote(script)}`;
}

function copyAs(user: ContainerUser): string {
  const unpack = `rm -rf ${DRAFT} && mkdir ${DRAFT} && tar -x -p -f - -C ${DRAFT} && ${FINISH}`;
  return `tar -c -f - --mode=u+rwX,ug-s -C "$found" . | ${runAs(user, unpack)}`;
}
