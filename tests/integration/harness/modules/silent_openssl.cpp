// A library for LD_PRELOAD that plays a release of OpenSSL which no longer reports its records to
// the message callback.
extern "C" void SSL_CTX_set_msg_callback(void*, void*) {}
