// The same application in each framework. routes maps a path to its middleware: the arguments of
// rateLimit less the Limiter, { reserve } with those of reserve, or a function of the framework's
// request and Node's request and response. onHandled is told of each request that reaches a handler.
// The server is not listening yet.
import http from 'node:http'
import { createAdaptorServer } from '@hono/node-server'
import { decisionOf } from 'cellserver'
import { rateLimit as forExpress, reserve as reserveInExpress } from 'cellserver/express'
import { rateLimit as forFastify, reserve as reserveInFastify } from 'cellserver/fastify'
import { rateLimit as forHono, reserve as reserveInHono } from 'cellserver/hono'
import express from 'express'
import express4 from 'express4'
import Fastify from 'fastify'
import { Hono } from 'hono'

function answer(request, onHandled) {
  onHandled?.(decisionOf(request))
  return `${decisionOf(request)?.key}`
}

const inExpress = create => (limiter, routes, onHandled) => {
  const app = create().set('env', 'test').set('trust proxy', true)
  const middleware = layer => Array.isArray(layer)
    ? forExpress(limiter, ...layer)
    : layer.reserve ? reserveInExpress(limiter, ...layer.reserve)
      : (req, res, next) => { Promise.resolve(layer(req, req, res)).then(() => next(), next) }
  for (const [path, layers] of Object.entries(routes)) {
    app.all(path, ...layers.map(middleware), (req, res) => res.end(answer(req, onHandled)))
  }
  app.use((error, req, res, next) => (error.expected ? res.send('the error handler') : next(error)))
  return http.createServer(app)
}

export const apps = {
  express: inExpress(express),
  express4: inExpress(express4),

  async fastify(limiter, routes, onHandled) {
    const app = Fastify({ trustProxy: true })
    app.addHook('onSend', () => new Promise(resolve => setImmediate(resolve))) // as compression does
    app.setErrorHandler((error, request, reply) => reply.send(error.expected ? 'the error handler' : error))
    const hook = layer => Array.isArray(layer)
      ? forFastify(limiter, ...layer)
      : layer.reserve ? reserveInFastify(limiter, ...layer.reserve)
        : async (request, reply) => { await layer(request, request.raw, reply.raw) }
    for (const [path, layers] of Object.entries(routes)) {
      app.all(path, { onRequest: layers.map(hook) }, async request => answer(request, onHandled))
    }
    await app.ready()
    return app.server
  },

  hono(limiter, routes, onHandled) {
    const app = new Hono().onError((error, c) => (error.expected ? c.text('the error handler') : c.text('failed', 500)))
    const middleware = layer => Array.isArray(layer)
      ? forHono(limiter, ...layer)
      : layer.reserve ? reserveInHono(limiter, ...layer.reserve) : async (c, next) => {
        await layer(c, c.env.incoming, c.env.outgoing)
        await next()
      }
    for (const [path, layers] of Object.entries(routes)) {
      app.all(path, ...layers.map(middleware), c => new Response(answer(c, onHandled)))
    }
    return createAdaptorServer(app)
  },
}
