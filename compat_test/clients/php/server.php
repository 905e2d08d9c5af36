<?php

// As much of a new Laravel application as examples/php needs. The test puts the example's files beside this one.
// On the command line, it acts as artisan, whose command serve looks for this file's name.

declare(strict_types=1);

use Illuminate\Config\Repository;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Foundation;
use Illuminate\Support\Facades\Facade;

require getenv('CELLSERVER_LARAVEL') ?: 'Illuminate/autoload.php';
require __DIR__ . '/app/Http/Middleware/RateLimit.php';

$app = new Foundation\Application(__DIR__);
$app->instance('env', 'production');
$app->bootstrapWith([Foundation\Bootstrap\LoadEnvironmentVariables::class]);
$app->instance('config', new Repository([
    'cellserver' => require __DIR__ . '/config/cellserver.php',
    'trustedproxy' => require __DIR__ . '/config/trustedproxy.php',
    'logging' => ['default' => 'errorlog', 'channels' => ['errorlog' => ['driver' => 'errorlog']]],
    'view' => ['paths' => []],
]));
$app->singleton(ExceptionHandler::class, Foundation\Exceptions\Handler::class);
$app->register(Illuminate\Filesystem\FilesystemServiceProvider::class);
$app->register(Illuminate\View\ViewServiceProvider::class);
Facade::setFacadeApplication($app);
$app->bootstrapWith([Foundation\Bootstrap\HandleExceptions::class]); // which turns PHP's warnings into exceptions

if (PHP_SAPI === 'cli') {
    is_dir(public_path()) || mkdir(public_path());
    $artisan = new Illuminate\Console\Application($app, $app['events'], $app->version());
    $artisan->resolve(Foundation\Console\ServeCommand::class);
    exit($artisan->run());
}

require __DIR__ . '/routes/web.php';
$app->make(Foundation\Http\Kernel::class)->pushMiddleware(Illuminate\Http\Middleware\TrustProxies::class)
    ->handle(Illuminate\Http\Request::capture())->send();
