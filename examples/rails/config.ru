# A Rails application in one file. POST / records a visit, and GET / counts the visits.
require "logger"
require "rails"
require "active_record"
require "action_controller/railtie"

ActiveRecord::Base.establish_connection(
  adapter: "mysql2", host: ENV.fetch("DATABASE_HOST"), port: ENV.fetch("DATABASE_PORT"),
  database: "app", username: "app", password: ENV.fetch("DATABASE_PASSWORD")
)

class Application < Rails::Application
  config.eager_load = false
  config.cache_classes = true
  config.api_only = true
  config.logger = Logger.new($stdout)
  config.log_level = :warn
  config.secret_key_base = SecureRandom.hex(64) # The application signs nothing.
  routes.append do
    match "/", to: "visits#index", via: %i[get post]
    get "/health", to: proc { [200, {}, []] }
  end
end

class Visit < ActiveRecord::Base; end

class VisitsController < ActionController::API
  # The pool checks a connection when it hands it out, so the application survives a restart of the database.
  around_action { |_, action| ActiveRecord::Base.connection_pool.with_connection { action.call } }

  def index
    Visit.create!(application: "rails") if request.post?
    render json: { visits: Visit.where(application: "rails").count, version: ENV.fetch("MARATHON_APP_VERSION") }
  end
end

run Application.initialize!
