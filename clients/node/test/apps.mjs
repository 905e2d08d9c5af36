// The same application in each framework. routes maps a path to the arguments of its middleware,
// less the Limiter. Each function returns a server that is not listening yet.
import http from 'node:http'
import { createAdaptorServer } from '@hono/node-server'
import { decisionOf } from 'cellserver'
import { rateLimit as forExpress } from 'cellserver/express'
import { rateLimit as forFastify } from 'cellserver/fastify'
import { rateLimit as forHono } from 'cellserver/hono'
import express from 'express'
import Fastify from 'fastify'
import { Hono } from 'hono'

const answer = request => `${decisionOf(request)?.key}`

export const apps = {
  express(limiter, routes) {
    const app = express().set('env', 'test').set('trust proxy', true)
    for (const [path, layers] of Object.entries(routes)) {
      app.get(path, ...layers.map(args => forExpress(limiter, ...args)), (req, res) => res.send(answer(req)))
    }
    return http.createServer(app)
  },

  async fastify(limiter, routes) {
    const app = Fastify({ trustProxy: true })
    app.addHook('onSend', () => new Promise(resolve => setImmediate(resolve))) // as compression does
    for (const [path, layers] of Object.entries(routes)) {
      app.get(path, { onRequest: layers.map(args => forFastify(limiter, ...args)) }, async request => answer(request))
    }
    await app.ready()
    return app.server
  },

  hono(limiter, routes) {
    const app = new Hono().onError((error, c) => c.text('failed', 500))
    for (const [path, layers] of Object.entries(routes)) {
      app.get(path, ...layers.map(args => forHono(limiter, ...args)), c => new Response(answer(c)))
    }
    return createAdaptorServer(app)
  },
}
