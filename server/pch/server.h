// The headers that most units of server/ include; see meson.build in this folder.
#pragma once

#include "pipit/server.h"
#include "protocol/headers.h"
#include "protocol/json_reader.h"
#include "server/broker/broker.h"
#include "server/broker/internal_endpoint.h"
#include "server/broker/reactor.h"
#include "server/client/inproc_client.h"
#include "server/ingress/ingress.h"
#include "server/ingress/socket_endpoint.h"
#include "server/pch/standard.h"
#include "server/server_part.h"
