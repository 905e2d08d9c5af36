<?php

// As much of a new Laravel application as docs/start/php.md needs. The test puts the page's files beside this one.

declare(strict_types=1);

use Illuminate\Config\Repository;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Foundation;
use Illuminate\Support\Facades\Facade;

require getenv('CELLSERVER_LARAVEL') ?: 'Illuminate/autoload.php';
require __DIR__ . '/app/Http/Middleware/RateLimit.php';

$app = new Foundation\Application(__DIR__);
$app->instance('env', 'production');
$app->instance('config', new Repository([
    'cellserver' => require __DIR__ . '/config/cellserver.php',
    'logging' => ['default' => 'errorlog', 'channels' => ['errorlog' => ['driver' => 'errorlog']]],
    'view' => ['paths' => []],
]));
$app->singleton(ExceptionHandler::class, Foundation\Exceptions\Handler::class);
$app->register(Illuminate\Filesystem\FilesystemServiceProvider::class);
$app->register(Illuminate\View\ViewServiceProvider::class);
Facade::setFacadeApplication($app);
$app->bootstrapWith([Foundation\Bootstrap\HandleExceptions::class]); // which turns PHP's warnings into exceptions

require __DIR__ . '/routes/web.php';
$app->make(Foundation\Http\Kernel::class)->handle(Illuminate\Http\Request::capture())->send();
