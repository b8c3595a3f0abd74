#include "proxy/common/log.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <deque>
#include <filesystem>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include <nlohmann/json.hpp>

#include "proxy/common/descriptor.h"

namespace quorate::common {

namespace {

std::atomic<bool> first_start{false};
std::atomic<bool> as_json{false};

/// An open log file, or nullptr for standard error.
using LogFile = std::shared_ptr<const Descriptor>;

/// Writes texts on a thread of its own, because a pipe or a disk can block a write without end.
class LogWriter {
 public:
  /// The object is never destroyed: its thread may still be blocked when the process exits.
  static LogWriter& instance() {
    static auto* const writer = new LogWriter;
    return *writer;
  }

  /// Drops the text if the queue is full. While the output keeps up, the caller waits for the
  /// write, so that a crash loses no line. Nobody waits behind a write that is late.
  void add(LogFile file, std::string text) {
    std::unique_lock lock(mutex_);
    if (bytes_ >= kMaxBytes) {
      ++dropped_;
      return;
    }
    bytes_ += text.size();
    queue_.push_back({std::move(file), std::move(text)});
    changed_.notify_all();
    if (!is_late_ && !wait_until_empty(lock, kWaitForLine)) is_late_ = true;
  }

  /// Returns the number of texts dropped since the last report, once the queue has room again.
  uint64_t take_dropped() {
    const std::lock_guard lock(mutex_);
    return bytes_ < kMaxBytes / 2 ? std::exchange(dropped_, 0) : 0;
  }

 private:
  static constexpr size_t kMaxBytes = size_t{1} << 20;
  static constexpr std::chrono::milliseconds kWaitForLine{5};
  static constexpr std::chrono::milliseconds kWaitAtExit{1000};

  struct Entry {
    LogFile file;
    std::string text;
  };

  LogWriter() {
    std::thread thread([this] { run(); });
    ::pthread_setname_np(thread.native_handle(), "log");
    thread.detach();
    std::atexit([] {
      std::unique_lock lock(instance().mutex_);
      instance().wait_until_empty(lock, kWaitAtExit);
    });
  }

  bool wait_until_empty(std::unique_lock<std::mutex>& lock, std::chrono::milliseconds limit) {
    return changed_.wait_for(lock, limit, [this] { return queue_.empty(); });
  }

  [[noreturn]] void run() {
    std::unique_lock lock(mutex_);
    for (;;) {
      changed_.wait(lock, [this] { return !queue_.empty(); });
      Entry entry = std::move(queue_.front());
      lock.unlock();
      write_all(entry.file ? entry.file->number() : STDERR_FILENO, entry.text);
      entry.file.reset();  // closing a file can block too
      lock.lock();
      bytes_ -= entry.text.size();
      queue_.pop_front();
      if (!queue_.empty()) continue;
      is_late_ = false;
      changed_.notify_all();
    }
  }

  static void write_all(int descriptor, std::string_view text) {
    while (!text.empty()) {
      const ssize_t count = ::write(descriptor, text.data(), text.size());
      if (count > 0) {
        text.remove_prefix(static_cast<size_t>(count));
      } else if (count < 0 && errno == EAGAIN) {
        pollfd writable{.fd = descriptor, .events = POLLOUT, .revents = 0};
        ::poll(&writable, 1, -1);
      } else if (count == 0 || errno != EINTR) {
        return;
      }
    }
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Entry> queue_;  // the first entry stays until it is written
  size_t bytes_ = 0;
  uint64_t dropped_ = 0;
  bool is_late_ = false;
};

class QueuedSink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  explicit QueuedSink(LogFile file) : file_(std::move(file)) {}

 private:
  void sink_it_(const spdlog::details::log_msg& message) override {
    spdlog::memory_buf_t line;
    formatter_->format(message, line);
    LogWriter::instance().add(file_, std::string(line.data(), line.size()));
  }
  void flush_() override {}

  LogFile file_;
};

spdlog::level::level_enum level_of(config::LogLevel level) {
  switch (level) {
    case config::LogLevel::kTrace: return spdlog::level::trace;
    case config::LogLevel::kDebug: return spdlog::level::debug;
    case config::LogLevel::kInfo: return spdlog::level::info;
    case config::LogLevel::kWarn: return spdlog::level::warn;
    case config::LogLevel::kError: return spdlog::level::err;
  }
  return spdlog::level::info;
}

void append_value(std::string& line, std::string_view value) {
  const bool plain = !value.empty() && std::ranges::all_of(value, [](char c) {
    return c > ' ' && c < 0x7f && c != '"' && c != '=' && c != '\\';
  });
  if (plain) {
    line.append(value);
  } else {
    line.append(
        nlohmann::json(value).dump(-1, ' ', true, nlohmann::json::error_handler_t::replace));
  }
}

/// Returns the name that quorate.toml uses.
std::string_view name_of(spdlog::level::level_enum level) {
  switch (level) {
    case spdlog::level::trace: return "trace";
    case spdlog::level::debug: return "debug";
    case spdlog::level::warn: return "warn";
    case spdlog::level::err: return "error";
    default: return "info";
  }
}

void log_line(spdlog::level::level_enum level, std::string_view event,
              std::span<const LogField> fields) {
  auto logger = spdlog::default_logger();
  std::string line;
  if (as_json.load(std::memory_order_relaxed)) {
    nlohmann::ordered_json object;
    object["level"] = name_of(level);
    object["event"] = event;
    for (const LogField& field : fields) object[std::string(field.name)] = field.value;
    const std::string text =
        object.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
    line = text.substr(1);  // the pattern has opened the object
  } else {
    line.append("level=").append(name_of(level)).append(" event=");
    append_value(line, event);
    for (const LogField& field : fields) {
      line.append(1, ' ').append(field.name).append(1, '=');
      append_value(line, field.value);
    }
  }
  logger->log(level, spdlog::string_view_t(line));
}

void log(spdlog::level::level_enum level, std::string_view event,
         std::span<const LogField> fields) {
  if (!spdlog::default_logger()->should_log(level)) return;
  if (const uint64_t dropped = LogWriter::instance().take_dropped(); dropped > 0) {
    const LogField count("lines", dropped);
    log_line(spdlog::level::err, "log lines dropped", {&count, 1});
  }
  log_line(level, event, fields);
}

}  // namespace

bool open_log(const config::LogSettings& settings) {
  LogFile file;
  if (!settings.file.empty()) {
    std::error_code ignored;
    std::filesystem::create_directories(std::filesystem::path(settings.file).parent_path(),
                                        ignored);
    // Without O_NONBLOCK, opening a named pipe waits for a reader.
    file = std::make_shared<Descriptor>(::open(
        settings.file.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK | O_CLOEXEC, 0666));
    if (!file->is_open()) return false;
  }
  auto logger =
      std::make_shared<spdlog::logger>("quorate", std::make_shared<QueuedSink>(std::move(file)));
  const bool json = settings.format == config::LogFormat::kJson;
  logger->set_pattern(
      json ? R"({"time":"%Y-%m-%dT%H:%M:%S.%eZ",%v)" : "time=%Y-%m-%dT%H:%M:%S.%eZ %v",
      spdlog::pattern_time_type::utc);
  logger->set_level(level_of(settings.level));
  as_json.store(json, std::memory_order_relaxed);
  spdlog::set_default_logger(std::move(logger));
  return true;
}

void print_error_output(std::string text) {
  if (!text.empty()) LogWriter::instance().add(nullptr, std::move(text));
}

void log_at(config::LogLevel level, std::string_view event, std::span<const LogField> fields) {
  log(level_of(level), event, fields);
}
void log_always(std::string_view event, std::span<const LogField> fields) {
  log(spdlog::level::critical, event, fields);  // name_of() calls it "info"
}
void log_debug(std::string_view event, std::initializer_list<LogField> fields) {
  log(spdlog::level::debug, event, fields);
}
void log_info(std::string_view event, std::initializer_list<LogField> fields) {
  log(spdlog::level::info, event, fields);
}
void log_warn(std::string_view event, std::initializer_list<LogField> fields) {
  log(spdlog::level::warn, event, fields);
}
void log_warn_after_start(std::string_view event, std::initializer_list<LogField> fields) {
  (first_start ? log_info : log_warn)(event, fields);
}
void set_first_start(bool is_first_start) { first_start = is_first_start; }
void log_error(std::string_view event, std::initializer_list<LogField> fields) {
  log(spdlog::level::err, event, fields);
}

}  // namespace quorate::common
