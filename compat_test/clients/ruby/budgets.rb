# Sends the commands on its standard input to a cluster, of which it knows one node, and prints each reply as JSON.

require 'json'
require 'redis'

client = Redis.new(cluster: ["redis://#{ENV.fetch('CELLSERVER_HOST')}:#{ENV.fetch('CELLSERVER_PORT')}"])
$stdin.each_line do |line|
  name, *arguments = line.split
  puts JSON.generate(client.call(name.downcase, *arguments)) # in capitals it would first go to any node
end
