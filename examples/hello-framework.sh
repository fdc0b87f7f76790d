#!/usr/bin/env bash
# Runs a command five times with curl and jq, and continues through failovers. See docs/mesos/frameworks.md.
#
#     bash examples/hello-framework.sh [COMMAND]    # MESARCH_MASTERS names masters other than those of `mesarch dev`

IFS=, read -ra masters <<<"${MESARCH_MASTERS:-http://127.0.0.1:5050,http://127.0.0.1:5051,http://127.0.0.1:5052}"
command=${1:-echo hello; sleep 1}
needs='{"cpus": 0.1, "mem": 32}'
timeout_seconds=45 # three heartbeats
curl=(curl --silent --show-error -H 'Content-Type: application/json' -H 'Accept: application/json')

framework_id=null waiting=5 task_number=0
launched=() # task ids, indexed by their number

# Handles events until the stream or a call fails. Sets $redirect if this master names another as the leader.
subscribe() {
  leader=$1 redirect=
  local info="{\"id\": $framework_id, \"name\": \"hello\", \"user\": \"\", \"failover_timeout\": 600, \"capabilities\": [{\"type\": \"PARTITION_AWARE\"}]}"
  local body="{\"type\": \"SUBSCRIBE\", \"framework_id\": $framework_id, \"subscribe\": {\"framework_info\": $info}}"
  exec 3< <(exec "${curl[@]}" --include --no-buffer --data "$body" "$leader")
  stream_pid=$!
  read_stream
  close_stream
}

close_stream() {
  [[ -z $stream_pid ]] || kill "$stream_pid" 2>/dev/null
  stream_pid=
}

read_stream() {
  local status name value length event
  read -r -u 3 -t $timeout_seconds _ status _ || return
  while IFS=$' \r' read -r -u 3 -t $timeout_seconds name value && [[ -n $name ]]; do
    case $name in
      [Ll]ocation:) redirect=http:$value ;;
      [Mm]esos-[Ss]tream-[Ii]d:) stream_id=$value ;;
    esac
  done
  [[ $status != 4* ]] || fail "SUBSCRIBE: $status $(cat <&3)"
  [[ $status == 200 ]] || return
  # RecordIO: a length, a line feed, and that many bytes. Events are ASCII, so bytes are characters.
  while read -r -u 3 -t $timeout_seconds length && read -r -u 3 -t $timeout_seconds -n "$length" event; do
    handle "$event" || return
    if is_done; then
      call TEARDOWN '{}' && exit
      return
    fi
  done
}

# call TYPE FILTER [JQ OPTION...]: the jq filter builds the fields of the call.
call() {
  local body status
  body=$(jq -nc "{type: \"$1\", framework_id: $framework_id} + ($2)" "${@:3}")
  status=$("${curl[@]}" --max-time $timeout_seconds -o /dev/null -w '%{http_code}' -H "Mesos-Stream-Id: $stream_id" --data "$body" "$leader")
  [[ $status == 202 ]] && return
  echo "$leader: $1: $status" >&2
  return 1
}

is_done() { ((waiting == 0 && ${#launched[@]} == 0)); }

fail() {
  echo "$1" >&2
  exit 1
}

handle() {
  local offer id state uuid message
  case $(jq -r .type <<<"$1") in
    SUBSCRIBED)
      framework_id=$(jq -c .subscribed.framework_id <<<"$1")
      echo "subscribed as $(jq -r .value <<<"$framework_id")"
      call RECONCILE '{reconcile: {tasks: [{task_id: {value: $ARGS.positional[]}}]}}' --args "${launched[@]}"
      ;;
    OFFERS)
      while read -r offer; do accept "$offer" || return; done < <(jq -c '.offers.offers[]' <<<"$1")
      ;;
    UPDATE)
      read -r id state uuid message < <(jq -r '.update.status | "\(.task_id.value) \(.state) \(.uuid // "-") \(.message // "")"' <<<"$1")
      echo "$id $state $message"
      case $state in
        TASK_DROPPED | TASK_UNKNOWN) forget "$id" && waiting=$((waiting + 1)) ;; # it never started
        TASK_FINISHED | TASK_FAILED | TASK_KILLED | TASK_ERROR | TASK_GONE*) forget "$id" ;;
      esac
      [[ $uuid == - ]] || call ACKNOWLEDGE '{acknowledge: ($event.update.status | {agent_id, task_id, uuid})}' --argjson event "$1"
      ;;
    ERROR)
      is_done && exit # the reply to TEARDOWN was lost
      fail "$(jq -r .error.message <<<"$1")"
      ;;
  esac
}

# Launches as many waiting tasks as fit. A launch of no tasks declines the offer.
accept() {
  local room ids=()
  room=$(jq --argjson needs "$needs" '[($needs | keys[]) as $name
    | ([.resources[] | select(.name == $name).scalar.value] | add // 0) / $needs[$name] | floor] | min' <<<"$1")
  # Tasks are recorded before they are sent, because an ACCEPT without a reply may still take effect.
  while ((waiting > 0 && ${#ids[@]} < room)); do
    ((waiting--, task_number++))
    launched[task_number]=hello-$task_number
    ids+=("hello-$task_number")
  done
  call ACCEPT '{accept: {offer_ids: [$offer.id], operations: [{type: "LAUNCH", launch: {task_infos: [$ARGS.positional[] | {
    name: ., task_id: {value: .}, agent_id: $offer.agent_id, command: {value: $command},
    resources: [$needs | to_entries[] | {name: .key, type: "SCALAR", scalar: {value}}]
  }]}}]}}' --argjson offer "$1" --argjson needs "$needs" --arg command "$command" --args "${ids[@]}"
}

# Fails if the task is forgotten already, since an update may arrive more than once.
forget() { [[ $1 =~ ^hello-([0-9]+)$ && -n ${launched[BASH_REMATCH[1]]} ]] && unset "launched[${BASH_REMATCH[1]}]"; }

# Tries the masters in turn. After any failure it subscribes again, and reconciliation repairs its state.
trap close_stream EXIT
while true; do
  for master in "${masters[@]}"; do
    subscribe "$master/api/v1/scheduler"
    [[ -z $redirect ]] || subscribe "$redirect"
    sleep 0.5
  done
done
