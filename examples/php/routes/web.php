<?php

// If your application already has routes, add this route to them instead of replacing the file.

use App\Http\Middleware\RateLimit;
use Illuminate\Support\Facades\Route;

Route::get('/', fn () => 'hello')->middleware(RateLimit::class);
