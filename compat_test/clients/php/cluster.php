<?php

// Throttles the keys in CELLSERVER_KEYS at a cluster, of which it knows one node. Round by round it does so in another of the ways that the
// library offers, and fails if any call fails, is forgotten or counted twice. The argument is the library.

declare(strict_types=1);

const SCRIPT = "return redis.call('cl.throttle',KEYS[1],ARGV[1],ARGV[2],ARGV[3],ARGV[4])";
const ROUNDS = 100;
const LIMIT = [1000, 1, 3600]; // burst, count and period

function phpredis(string $node): array
{
    $client = new RedisCluster(null, [$node]);
    // Neither rawCommand nor transactions follow redirections.
    return [fn ($key) => $client->eval(SCRIPT, [$key, ...LIMIT, 1], 1)];
}

function predis(string $node): array
{
    require 'Predis/Autoloader.php';
    Predis\Autoloader::register();
    $client = new Predis\Client(["tcp://$node"], ['cluster' => 'redis']);
    // Predis sends no command of which it does not know where the key is.
    $client->getConnection()->getClusterStrategy()->setCommandHandler('CL.THROTTLE', fn ($command) => $command->getArgument(0));
    return [
        fn ($key) => $client->executeCommand(Predis\Command\RawCommand::create('CL.THROTTLE', $key, ...LIMIT)),
        fn ($key) => $client->eval(SCRIPT, 1, $key, ...[...LIMIT, 1]),
    ];
}

try {
    $ways = $argv[1](getenv('CELLSERVER_HOST') . ':' . getenv('CELLSERVER_PORT'));
    for ($earlier = 0; $earlier < ROUNDS; $earlier++) {
        foreach (explode(' ', getenv('CELLSERVER_KEYS')) as $key) {
            $reply = $ways[$earlier % count($ways)]($key);
            if (!is_array($reply) || $reply[2] !== LIMIT[0] - $earlier) {
                throw new Exception('reply ' . json_encode($reply) . " to call $earlier of $key");
            }
        }
    }
    echo "ok\n";
} catch (Throwable $e) {
    fwrite(STDERR, "$e\n");
    exit(1);
}
