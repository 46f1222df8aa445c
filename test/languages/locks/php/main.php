<?php
// An application for Laravel's Cache::lock. ../applications.ts describes the requests.

require 'Illuminate/Cache/autoload.php';
require 'Illuminate/Redis/autoload.php';

use Illuminate\Cache\RedisStore;
use Illuminate\Redis\RedisManager;

$server = ['host' => '127.0.0.1', 'port' => (int) getenv('REDIS_PORT')];
$store = new RedisStore(new RedisManager(null, 'phpredis', ['default' => $server]));

if (parse_url($_SERVER['REQUEST_URI'], PHP_URL_PATH) === '/acquire') {
    $lock = $store->lock($_GET['key'], (int) $_GET['seconds']);
    http_response_code($lock->get() ? 200 : 409);
    echo $lock->owner();
} else {
    http_response_code($store->restoreLock($_GET['key'], $_GET['owner'])->release() ? 200 : 409);
}
