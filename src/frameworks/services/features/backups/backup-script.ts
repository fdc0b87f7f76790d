/**
 * The shell script that runs restic, and the meaning of its exit status, which is all that the framework learns from it. The script is
 * constant, and gets everything from variables. It needs restic 0.17.1 or later, and the programs in `RESTIC_HELPERS`.
 *
 * A backup has the host name `SERVICE#INDEX`, and tags for the service and the lineage of the data. Retention sees only one lineage.
 * The tag `restored` marks a lineage that began with a restore, and not with empty volumes.
 */
import { RESTIC_VERSION } from "../../../../core/model/images/restic.ts";

export const EXIT = {
  /** Those up to 29 follow a complete backup, and all but 23 and 24 also a check that has passed, if one was due. */
  otherData: 20,
  retention: 21,
  retentionLocked: 22,
  unchecked: 23,
  damaged: 24,
  misdated: 25,
  password: 30,
  bucket: 31,
  keys: 32,
  address: 33,
  certificate: 34,
  emptySecret: 35,
  image: 36,
  noSnapshot: 37,
  unreadable: 38,
  locked: 39,
  noBackup: 40,
  ambiguous: 41,
  otherVolumes: 42,
  full: 43,
  noConfig: 44,
  corrupt: 45,
  server: 46,
  hasBackups: 47,
} as const;

const LOCKED = "another program has locked the repository. A lock that it has left behind is removed after 30 minutes";

const PROBLEMS: Readonly<Record<Exclude<keyof typeof EXIT, "otherData">, string>> = {
  retention: "the data was saved, but old backups could not be deleted. Let the S3 key delete objects, or set durability.backup.keep to all",
  retentionLocked: `the data was saved, but old backups could not be deleted: ${LOCKED}`,
  misdated:
    "the data was saved, but an earlier backup has a later date, because a clock is or was wrong. Until that date, no backup is deleted, and " +
    "latest means that one. Correct the host's clock, or remove the misdated backups with restic forget",
  unchecked: "the data was saved, but the check of the repository did not finish. Check the S3 server, or raise durability.backup.timeoutSeconds",
  damaged:
    "the repository is damaged, so even its newest backups may not restore. Set durability.backup.repository to a new path, and apply the " +
    "definition: a complete backup follows. To repair this one instead, see docs/data/volume-backups.md",
  password: "the password does not open the repository. Correct the secret in durability.backup.secrets.password",
  bucket: "the bucket does not exist. Create it, or correct durability.backup.repository",
  keys: "the S3 server refuses the keys. Check the secrets for accessKeyId and secretAccessKey, their rights to the bucket, and the region",
  address: "the S3 server cannot be reached from the service's network. Check the address in durability.backup.repository",
  certificate:
    "the certificate of the S3 server is not trusted. Check the address, or add its CA to a host that has restic, or to durability.backup.image",
  emptySecret: "one of the secrets in durability.backup.secrets is empty. Store it again with mesarch secret set",
  image: "the image lacks restic 0.17.1 or later. Correct durability.backup.image",
  noSnapshot: "the agent has provided no snapshot of the volumes. Upgrade that agent",
  unreadable: "some files cannot be read by the service's user, so the backup is incomplete. Set user in the definition to the owner of the files",
  locked: LOCKED,
  noBackup: "the repository has no such backup of this instance. Check durability.backup.repository, the service's id, and the time or id",
  ambiguous: "the newest backup may be of a volume that started empty, because there are also backups of other data. Choose a backup by its id",
  otherVolumes: "the backup has other volumes than the definition. Use the names of the volumes that the service had",
  full: "there is no space left. For a restore, give the volumes a larger size",
  noConfig:
    "the repository has files but no config, as after an interrupted creation. Set durability.backup.repository to a new path, or, " +
    "if the repository has only the folder keys, delete that",
  corrupt: "the repository is damaged. Choose another backup to restore, or a new path to back up to. To repair it, see docs/data/volume-backups.md",
  server: "the S3 server responds with errors. Check its state",
  hasBackups: "its repository has backups of it",
};

/** Whether the task has saved a complete backup. */
export function isSaved(exitStatus: number | undefined): boolean {
  return exitStatus !== undefined && exitStatus >= EXIT.otherData && exitStatus < EXIT.password;
}

/** Returns undefined for a status that has no special meaning. */
export function backupProblemOf(exitStatus: number | undefined): string | undefined {
  return Object.entries(PROBLEMS).find(([name]) => EXIT[name as keyof typeof EXIT] === exitStatus)?.[1];
}

const NETWORK_ERRORS = "dial tcp|no answer|HTTP response|malformed HTTP|connection reset";
const CORRUPTION = "ciphertext verification failed|invalid data returned|not found in (the )?(repository|index)";
const SERVER_ERRORS = "service unavailable|bad gateway|gateway time|internal (server )?error|reduce your request rate|try again";

/**
 * restic retries most errors for 15 minutes, even a wrong key. So `briefly` ends it after three retries, or after 30 s.
 *
 * Status 10 means that the bucket has no repository. With a region it can also mean that there is no bucket, which `init` would create.
 * Without one, restic first asks for the bucket's region, and so notices that.
 */
const COMMON = String.raw`
work=$(mktemp -d "$MESOS_SANDBOX/restic.XXXXXX") || exit 1
log=$work/log out=$work/out
export TMPDIR="$work" RESTIC_CACHE_DIR="$work/cache" TZ=UTC LC_ALL=C
trap 'rm -rf "$work"' EXIT
trap 'kill $!; wait; exit 143' TERM INT

limit=
start() { : >"$log"; $limit restic "$@" >"$out" 2>>"$log" & }
run() { start "$@"; wait $!; }
briefly() {
  start "$@"
  ticks=0
  while kill -0 $! 2>/dev/null; do
    ticks=$((ticks + 1))
    [ $ticks -le 300 ] || echo "no answer from the repository" >>"$log"
    if [ $ticks -gt 300 ] || [ "$(grep -c retrying "$log")" -ge 3 ]; then kill -9 $!; break; fi
    sleep 0.1
  done
  wait $! 2>/dev/null
}
logged() { grep -qiE "$1" "$log"; }
lacks_bucket() { logged 'bucket does not exist|NoSuchBucket'; }
fail() {
  tail -n 20 "$log" >&2
  case $1 in 3) exit ${EXIT.unreadable};; 10) exit ${EXIT.noBackup};; 11) exit ${EXIT.locked};; 12) exit ${EXIT.password};; esac
  lacks_bucket && exit ${EXIT.bucket}
  logged 'already contains (keys|snapshots)' && exit ${EXIT.noConfig}
  logged 'access key|signature|access denied|forbidden|authorization' && exit ${EXIT.keys}
  logged 'x509' && exit ${EXIT.certificate}
  logged '${CORRUPTION}' && exit ${EXIT.corrupt}
  logged '${SERVER_ERRORS}' && exit ${EXIT.server}
  logged '${NETWORK_ERRORS}|timeout' && exit ${EXIT.address}
  logged 'no space left|quota exceeded' && exit ${EXIT.full}
  exit 1
}
# Prints "TIME ID LINEAGE IS_RESTORED" for each backup in the output of "snapshots --json", oldest first.
rows() {
  grep -oE '"(time|id)":"[^"]*"|"(lineage=[^"]*|restored)"' "$out" | awk -F '"' '
    $2 == "time" { time = $4; lineage = "none"; restored = 0 }
    $2 ~ /^lineage=/ { lineage = substr($2, 9) }
    $2 == "restored" { restored = 1 }
    $2 == "id" { print time, $4, lineage, restored }' | sort
}

# Without keys, restic would look for the credentials of the host.
[ -n "$RESTIC_PASSWORD" ] && [ -n "$AWS_ACCESS_KEY_ID" ] && [ -n "$AWS_SECRET_ACCESS_KEY" ] || exit ${EXIT.emptySecret}
restic version | grep -qE '${RESTIC_VERSION}' || exit ${EXIT.image}
began=$(date +%s)
briefly --no-lock cat config
opened=$?
if [ $opened = 10 ] && [ -n "$AWS_DEFAULT_REGION" ]; then
  region=$AWS_DEFAULT_REGION AWS_DEFAULT_REGION=
  briefly --no-lock cat config
  lacks_bucket && fail 1
  AWS_DEFAULT_REGION=$region
  : >"$log"
fi
`;

const LIST = String.raw`
[ $opened = 10 ] && echo '[]' && exit 0
[ $opened = 0 ] || fail $opened
run --no-lock snapshots --json --tag "service=$BACKUP_SERVICE" || fail $?
cat "$out"
`;

/** A repository is read in as few parts as keep each below this size. */
const CHECK_PART_BYTES = 256 * 1024 * 1024;

/**
 * Checks the structure of the whole repository, and reads one part of its data. It gets half of the task's remaining time, so that the
 * task's limit does not hide a backup that is complete. restic also calls a repository damaged if its server has failed meanwhile.
 *
 * It takes no lock: keys that cannot delete would leave an exclusive one, which blocks every backup. So another program may prune the
 * repository meanwhile, and damage counts only if a second pass finds it too.
 */
const CHECK = String.raw`
half_the_time() { limit="timeout $(((BACKUP_TIMEOUT - $(date +%s) + began) / 2 + 1))"; }
check() {
  half_the_time
  parts=1
  if [ "$BACKUP_CHECK_PARTS" -gt 1 ]; then
    run --no-lock stats --mode raw-data --json
    parts=$(sed -n 's/.*"total_size":\([0-9]*\).*/\1/p' "$out" | awk -v most="$BACKUP_CHECK_PARTS" '
      { for (parts = 1; parts < most && $1 / parts > ${CHECK_PART_BYTES}; ) parts *= 2 }
      END { print parts ? parts : most }')
  fi
  for pass in first second; do
    half_the_time
    run --no-lock check --read-data-subset "$((BACKUP_CHECK_ROUND % parts + 1))/$parts"
    status=$? limit=
    cat "$out"; tail -n 200 "$log" >&2
    [ $status = 0 ] && return
    logged '${NETWORK_ERRORS}|${SERVER_ERRORS}|context canceled|i/o timeout|access denied|no space left' && return 1
    logged 'repository (contains errors|is damaged)|${CORRUPTION}' || return 1
  done
  exit ${EXIT.damaged}
}
`;

/**
 * `init` writes a key and then the config, so it is not ended early. If it fails, another task may have created the repository.
 * Without `--force`, restic skips a file whose times, size and inode are unchanged. But a snapshot can have the time of a write without
 * its data, and a write through `mmap` need not change any time.
 * `unlock` also removes the lock of a live process in another container on this host, so it runs only when a lock is 30 minutes old.
 * `forget` goes by dates, so it runs only if the new backup has the latest one. Otherwise it could delete just that backup.
 * `forget` exits with 0 although a deletion was refused, so a second pass checks its result.
 */
const BACK_UP = String.raw`
locking() {
  run --retry-lock "$BACKUP_LOCK_WAIT" "$@"
  status=$?
  if [ $status = 11 ] && logged '\(([0-9]+h|[3-5][0-9]m[0-9])[0-9hms.]* ago\)'; then run unlock && run "$@"; else return $status; fi
}
leave() { [ -z "$unchecked" ] || exit $unchecked; exit $1; }
[ $opened = 0 ] || [ $opened = 10 ] || fail $opened
if [ $opened = 10 ] && ! run init; then
  cat "$log" >"$work/init"
  briefly --no-lock cat config || { log=$work/init; fail 1; }
fi
[ -n "$(ls -A "$BACKUP_ROOT")" ] || exit ${EXIT.noSnapshot}
own="lineage=$BACKUP_LINEAGE" unchecked=
locking backup --force --host "$BACKUP_HOST" --tag "$BACKUP_TAGS" "$BACKUP_ROOT"
status=$?
cat "$out"
saved=$(sed -n 's/^snapshot \([0-9a-f]*\) saved$/\1/p' "$out")
if [ $status = 3 ]; then
  cat "$log" >&2
  run forget "$saved"
fi
[ $status = 0 ] || fail $status
[ -z "$BACKUP_CHECK_PARTS" ] || check || unchecked=${EXIT.unchecked}
run --no-lock snapshots --json --host "$BACKUP_HOST" || { [ -n "$BACKUP_KEEP" ] || leave 0; leave ${EXIT.retention}; }
listed=$(rows)
echo "$listed" | awk -v own="$BACKUP_LINEAGE" -v id="$saved" '$3 == own { last = $2 } END { exit (id != "" && index(last, id) != 1) }' || leave ${EXIT.misdated}
if [ -n "$BACKUP_KEEP" ]; then
  set -- forget --host "$BACKUP_HOST" --tag "$own" --group-by '' $BACKUP_KEEP
  locking "$@" --prune
  status=$?
  cat "$out"; cat "$log" >&2
  [ $status != 11 ] || leave ${EXIT.retentionLocked}
  [ $status = 0 ] && ! grep -qi 'unable to remove' "$out" "$log" || leave ${EXIT.retention}
  run --no-lock "$@" --dry-run --json && ! grep -q '"remove":\[{' "$out" || leave ${EXIT.retention}
fi
echo "$listed" | awk -v own="$BACKUP_LINEAGE" 'NF && $3 != own { found = 1 } END { exit !found }' && leave ${EXIT.otherData}
leave 0
`;

/**
 * Without an id, the newest backup is chosen only if its lineage is the oldest one, or began with a restore after all others had ended.
 * Any other may be that of a volume which started empty.
 */
const CHOOSE = String.raw`
[ $opened = 0 ] || fail $opened
run --no-lock snapshots --json --host "$BACKUP_HOST" || fail $?
chosen=$(rows | awk -v id="$BACKUP_ID" -v limit="$BACKUP_UNTIL" '
  id != "" && index($2, id) != 1 { next }
  limit != "" && substr($1, 1, 19) > limit { next }
  { count++; lineage = $3; restored = $4; choice = $2 " " $1; total[lineage]++; if (!(lineage in first)) first[lineage] = count }
  END {
    if (count == 0) exit ${EXIT.noBackup}
    if (id != "" && count > 1) exit ${EXIT.ambiguous}
    if (first[lineage] != 1 && !(restored && first[lineage] + total[lineage] > count)) exit ${EXIT.ambiguous}
    print choice
  }') || exit
echo "$chosen"
`;

/** The volumes are directories below the target, because restic does not restore the mode and the owner of the target itself. */
const RESTORE = String.raw`
set -- $chosen
run --no-lock ls "$1" "$BACKUP_ROOT" || fail $?
[ "$(grep "^$BACKUP_ROOT/" "$out" | sed 's|.*/||' | sort)" = "$(ls -A "$BACKUP_ROOT" | sort)" ] || { cat "$out" >&2; exit ${EXIT.otherVolumes}; }
run --no-lock restore "$1:$BACKUP_ROOT" --target "$BACKUP_ROOT" --sparse --delete --verify || fail $?
cat "$out"
sync -f "$BACKUP_ROOT"/* || sync
`;

/** Succeeds only if the instance is known to have no backup. */
const PROBE = String.raw`
[ $opened = 10 ] && exit 0
[ $opened = 0 ] || fail $opened
run --no-lock snapshots --json --host "$BACKUP_HOST" || fail $?
[ -z "$(rows)" ] || exit ${EXIT.hasBackups}
`;

/** `list` prints restic's JSON. `choose` prints the id and the time of the backup that `restore` would take. */
export const BACKUP_SCRIPTS = {
  list: COMMON + LIST,
  choose: COMMON + CHOOSE,
  probe: COMMON + PROBE,
  backup: COMMON + CHECK + BACK_UP,
  restore: COMMON + CHOOSE + RESTORE,
} as const;
