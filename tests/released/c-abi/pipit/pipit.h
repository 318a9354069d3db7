/* Recorded by c_abi_test.py. Do not edit. */
/* clang-format off */
#pragma once
#include <pipit/pipit_core.h>
#include <pipit/pipit_jetstream.h>
#include <pipit/pipit_key_value.h>
#include <pipit/pipit_object_store.h>
#include <pipit/pipit_service.h>
