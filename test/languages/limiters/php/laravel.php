<?php
// An application for Laravel's Redis::throttle and Redis::funnel, which the path selects.
// ../applications.ts describes the requests.

require 'Illuminate/Redis/autoload.php';

use Illuminate\Contracts\Redis\LimiterTimeoutException;
use Illuminate\Redis\Limiters\ConcurrencyLimiter;
use Illuminate\Redis\RedisManager;

function throttle(RedisManager $redis, string $key, int $limit, int $seconds): bool
{
    $limiter = $redis->throttle($key)->allow($limit)->every($seconds);
    return $limiter->block(0)->then(fn () => true, fn () => false);
}

/** Keeps the slot until it expires, as a crashed job does. */
function funnel(RedisManager $redis, string $key, int $limit, int $seconds): bool
{
    try {
        (new ConcurrencyLimiter($redis->connection(), $key, $limit, $seconds))->block(0);
    } catch (LimiterTimeoutException) {
        return false;
    }
    // The second job throws unless the first has released the only slot.
    $jobs = $redis->funnel(bin2hex(random_bytes(8)))->limit(1)->block(0);
    return $jobs->then(fn () => true) && $jobs->then(fn () => true);
}

$server = ['host' => '127.0.0.1', 'port' => (int) getenv('REDIS_PORT')];
$redis = new RedisManager(null, 'phpredis', ['default' => $server]);
$allow = str_starts_with($_SERVER['REQUEST_URI'], '/funnel') ? 'funnel' : 'throttle';
http_response_code($allow($redis, $_GET['key'], (int) $_GET['limit'], (int) $_GET['seconds']) ? 200 : 429);
