<?php
// An application for Symfony's RateLimiter. ../applications.ts describes the requests.

require 'Symfony/Component/Cache/autoload.php';
require 'Symfony/Component/RateLimiter/autoload.php';

use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\RateLimiter\RateLimiterFactory;
use Symfony\Component\RateLimiter\Storage\CacheStorage;

$redis = RedisAdapter::createConnection('redis://127.0.0.1:' . getenv('REDIS_PORT'));
$rule = [
    'id' => 'web',
    'policy' => 'fixed_window',
    'limit' => (int) $_GET['limit'],
    'interval' => "{$_GET['seconds']} seconds",
];
$limiters = new RateLimiterFactory($rule, new CacheStorage(new RedisAdapter($redis)));
http_response_code($limiters->create($_GET['key'])->consume()->isAccepted() ? 200 : 429);
