# Runs a command five times over the Mesos HTTP API, and continues through failovers. See docs/mesos/frameworks.md.
#
#     ruby examples/hello-framework.rb [COMMAND]    # MESARCH_MASTERS names masters other than those of `mesarch dev`

require "json"
require "net/http"
require "set"

MASTERS = ENV.fetch("MESARCH_MASTERS", "http://127.0.0.1:5050,http://127.0.0.1:5051,http://127.0.0.1:5052").split(",")
COMMAND = ARGV.fetch(0, "echo hello; sleep 1")
NEEDS = { "cpus" => 0.1, "mem" => 32 }.freeze
TIMEOUT_SECONDS = 45 # three heartbeats
NEVER_STARTED = %w[TASK_DROPPED TASK_UNKNOWN].freeze
ENDED = %w[TASK_FINISHED TASK_FAILED TASK_KILLED TASK_ERROR TASK_GONE TASK_GONE_BY_OPERATOR].freeze

class Framework
  def initialize
    @waiting = 5
    @launched = Set.new
    @task_number = 0
  end

  # Tries the masters in turn. After any failure it subscribes again, and reconciliation repairs its state.
  def run
    MASTERS.cycle do |master|
      begin
        redirect = subscribe(URI(master))
        subscribe(redirect) if redirect
      rescue IOError, SystemCallError, SocketError, Timeout::Error, Net::HTTPBadResponse => error
        warn "#{@leader}: #{error.message}"
      end
      sleep 0.5
    end
  end

  private

  # Handles events until the stream ends. Returns the leader's URL if this master redirects.
  def subscribe(master)
    @leader = master
    @stream_id = nil
    info = { id: @framework_id, name: "hello", user: "", failover_timeout: 600, capabilities: [{ type: "PARTITION_AWARE" }] }
    post("SUBSCRIBE", subscribe: { framework_info: info }) do |response|
      return master + response["Location"] if response.code == "307"
      abort "SUBSCRIBE: #{response.code} #{response.body}" if response.is_a?(Net::HTTPClientError)
      raise IOError, "SUBSCRIBE: #{response.code}" unless response.code == "200"

      @stream_id = response["Mesos-Stream-Id"]
      each_record(response) do |record|
        handle(JSON.parse(record))
        next unless done?

        call("TEARDOWN")
        exit
      end
    end
    nil
  end

  # RecordIO: a length, a line feed, and that many bytes. Chunks may split a record anywhere.
  def each_record(response)
    buffer = String.new
    response.read_body do |chunk|
      buffer << chunk
      while (newline = buffer.index("\n")) && buffer.bytesize > newline + buffer.to_i
        length = buffer.slice!(0..newline).to_i
        yield buffer.slice!(0, length)
      end
    end
  end

  def post(type, fields, &block)
    headers = { "Content-Type" => "application/json", "Accept" => "application/json", "Mesos-Stream-Id" => @stream_id }.compact
    body = JSON.generate({ type: type, framework_id: @framework_id, **fields })
    Net::HTTP.start(@leader.hostname, @leader.port, open_timeout: TIMEOUT_SECONDS, read_timeout: TIMEOUT_SECONDS) do |http|
      http.request_post("/api/v1/scheduler", body, headers, &block)
    end
  end

  def call(type, fields = {})
    response = post(type, fields)
    raise IOError, "#{type}: #{response.code} #{response.body}" unless response.code == "202"
  end

  def done?
    @waiting.zero? && @launched.empty?
  end

  def handle(event)
    case event["type"]
    when "SUBSCRIBED"
      @framework_id = event["subscribed"]["framework_id"]
      puts "subscribed as #{@framework_id["value"]}"
      call("RECONCILE", reconcile: { tasks: @launched.map { |id| { task_id: { value: id } } } })
    when "OFFERS"
      event["offers"]["offers"].each do |offer|
        tasks = Array.new([@waiting, fits(offer)].min) { new_task(offer) }
        launch = { type: "LAUNCH", launch: { task_infos: tasks } } # no tasks: declines the offer
        call("ACCEPT", accept: { offer_ids: [offer["id"]], operations: [launch] })
      end
    when "UPDATE"
      status = event["update"]["status"]
      id, state = status["task_id"]["value"], status["state"]
      puts "#{id} #{state} #{status["message"]}"
      @launched.delete(id) if ENDED.include?(state)
      @waiting += 1 if NEVER_STARTED.include?(state) && @launched.delete?(id)
      call("ACKNOWLEDGE", acknowledge: status.slice("agent_id", "task_id", "uuid")) if status["uuid"]
    when "ERROR"
      # If the reply to TEARDOWN was lost, the next subscription is refused.
      done? ? exit : abort(event["error"]["message"])
    end
  end

  # Records the task before it is sent, because an ACCEPT without a reply may still take effect.
  def new_task(offer)
    id = "hello-#{@task_number += 1}"
    @waiting -= 1
    @launched << id
    resources = NEEDS.map { |name, value| { name: name, type: "SCALAR", scalar: { value: value } } }
    { name: id, task_id: { value: id }, agent_id: offer["agent_id"], command: { value: COMMAND }, resources: resources }
  end

  # Returns how many tasks the offer has room for.
  def fits(offer)
    NEEDS.map { |name, need| (offer["resources"].sum { |r| r["name"] == name ? r["scalar"]["value"] : 0 } / need).floor }.min
  end
end

$stdout.sync = true
Framework.new.run
