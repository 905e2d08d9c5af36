<?php

namespace App\Http\Middleware;

use Closure;
use Exception;
use Illuminate\Http\Request;
use Illuminate\Support\Facades\Log;
use Redis;

// This middleware allows each client address 16 requests at once, and after that 30 every 60 seconds. It needs PHP 8.2,
// and phpredis 5.3 or later, which you can install with `apt install php-redis` or `pecl install redis`.
class RateLimit
{
    public function handle(Request $request, Closure $next)
    {
        $key = 'api:'.$this->caller($this->address($request)); // to count by user, put the user's ID in the key
        try {
            // A planned failover closes the connection, so make two attempts. After a crash or a timeout, the second
            // attempt can charge the caller twice.
            [$limited, , , $retryAfter] = retry(2, fn () => $this->throttle($key));
        } catch (Exception $e) {
            if (preg_match('/WRONGPASS|NOAUTH|NOPERM|DENIED|unknown command|protocol error/', $e->getMessage())) {
                throw $e; // a mistake in the setup is not an outage
            }
            // Alert on this error, because no limit applies meanwhile. To refuse the request instead, call abort(503)
            // after logging it.
            Log::error('Rate limit not checked, so the request passes: '.$e->getMessage());

            return $next($request);
        }

        return $limited ? response('Too many requests', 429, ['Retry-After' => $retryAfter]) : $next($request);
    }

    private function address(Request $request): string
    {
        if (config('trustedproxy.proxies') !== null) {
            return $request->ip(); // without that list, Laravel can take ip() from a header that the caller has sent
        }
        // Behind a proxy that is not listed, all callers would share one limit.
        $peer = preg_replace('/^::ffff:|%.*/', '', $request->server('REMOTE_ADDR'));
        $hops = preg_split('/[\s,]+/', $request->server('HTTP_X_FORWARDED_FOR', ''), flags: PREG_SPLIT_NO_EMPTY);
        if ($hops && ! in_array($peer, $hops) && ! filter_var($peer, FILTER_VALIDATE_IP, FILTER_FLAG_GLOBAL_RANGE)) {
            throw new Exception("The request came through the proxy $peer. List it in config/trustedproxy.php.");
        }

        return $peer;
    }

    // An IPv6 client can use any address in its /64.
    private function caller(string $ip): string
    {
        $bytes = inet_pton(strtok($ip, '%')); // without the zone of a link-local address
        if (strlen($bytes) === 4 || str_starts_with($bytes, substr(inet_pton('::ffff:0:0'), 0, 12))) {
            return inet_ntop(substr($bytes, -4)); // IPv4, also if it is mapped to IPv6
        }

        return inet_ntop(str_pad(substr($bytes, 0, 8), 16, "\0")).'/64';
    }

    // Each attempt waits up to half a second for the connection, and as long for each reply. So a server that hangs
    // delays a request by one to two seconds.
    private function throttle(string $key): array
    {
        ['host' => $host, 'port' => $port] = parse_url('tcp://'.config('cellserver.address'));
        $redis = new Redis();
        $redis->pconnect($host, $port, 0.5, null, 0, 0.5); // the timeouts for connecting and for a reply
        if (filled(config('cellserver.password'))) {
            $redis->auth([config('cellserver.user'), config('cellserver.password')]);
        }

        return $redis->rawCommand('CL.THROTTLE', $key, 15, 30, 60) ?: throw new Exception($redis->getLastError());
    }
}
